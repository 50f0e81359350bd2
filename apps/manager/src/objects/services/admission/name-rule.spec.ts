import { stackLabel, type ServiceSpec } from '#libs/model';
import { viewOf, type PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { ambiguousNameRule, ambiguousNames } from './name-rule.js';

/** `shop_db proxy back`: a service with its networks. As in a stack, its alias is the part after the underscore. */
function specOf(text: string): ServiceSpec {
  const [Name = '', ...networks] = text.split(' ');
  const [stack = '', alias] = Name.split('_');
  return {
    Name,
    Labels: alias ? { [stackLabel]: stack } : {},
    TaskTemplate: { Networks: networks.map((Target) => ({ Target, Aliases: alias ? [alias] : [] })) },
  };
}

function viewWith(stored: readonly string[]) {
  return viewOf({
    networks: ['proxy', 'back'].map((id) => ({ id, spec: { Name: id }, blocks: {} })),
    services: stored.map(specOf).map((spec) => ({ id: spec.Name, spec, revisionId: spec.Name })),
  } as unknown as PlainObjects);
}

function warningsOf(sent: string, stored: readonly string[]): unknown[] {
  const view = viewWith(stored);
  const spec = specOf(sent);
  return [...ambiguousNameRule({ view, spec, before: view.serviceByName(spec.Name) })];
}

describe('a DNS name that another stack has too', () => {
  it('gets a warning if a third service reaches both', () => {
    const warning =
      'the name db becomes ambiguous on network proxy: for report, it may now lead to blog_db instead of shop_db. Use the full service names there, or rename this service';
    expect(warningsOf('blog_db proxy', ['shop_db proxy', 'report proxy'])).to.deep.equal([warning]);
    expect(warningsOf('blog_db proxy', ['shop_db back', 'report proxy back'])).to.deep.equal([warning]);
  });

  it('is listed for the status as long as a third service reaches both', () => {
    const namesIn = (...stored: string[]) => ambiguousNames(viewWith(['blog_db proxy', ...stored]));
    const found = [{ name: 'db', caller: 'report', owners: ['blog_db', 'shop_db'] }];
    expect(namesIn('shop_db proxy', 'report proxy')).to.deep.equal(found);
    expect(namesIn('shop_db back', 'report proxy back')).to.deep.equal(found);
    expect(namesIn('shop_db back', 'shop_web proxy back', 'report proxy')).to.deep.equal([]);
  });

  it("gets none if each caller's own stack has the name, nobody reaches both, or nothing is new", () => {
    for (const stored of [
      ['shop_db back', 'shop_web proxy back'],
      ['shop_db proxy', 'blog_web proxy'],
      ['shop_db back', 'report proxy'],
      ['shop_db proxy', 'report proxy', 'blog_db proxy'],
    ])
      expect(warningsOf('blog_db proxy', stored), stored.join()).to.deep.equal([]);
  });
});
