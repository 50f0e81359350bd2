import { expect } from 'chai';
import fc from 'fast-check';
import type { Node } from '#libs/model';
import { choose, extended, publicAddressesOf, type Candidate, type Streak } from './choice.js';
import { providerFrom } from './provider-settings.js';

/**
 * Each gateway has a letter for each probe, 2 s apart: `+` healthy, `-` failing, `d` healthy but drained. Returns the
 * published gateways after each probe.
 */
function published(probes: Record<string, string>, first: string[] = []): string[] {
  const streaks = new Map<string, Streak>();
  let ids = first;
  return Array.from(Object.values(probes)[0]!, (_, round) => {
    const candidates = Object.entries(probes).map(([id, results]): Candidate => {
      const streak = extended(streaks.get(id), results[round] === '-' ? 'silent' : undefined, 2_000 * round);
      streaks.set(id, streak);
      return { id, name: id, addresses: [], isLeaving: results[round] === 'd', streak };
    });
    const chosen = choose(candidates, ids).map(({ id }) => id);
    if (chosen.length > 0) ids = chosen;
    return ids.join('');
  });
}

describe("the gateways' failover", () => {
  it('withdraws a gateway after 6 s, and publishes it again after 30 s without a failure', () => {
    const b = `+----${'+'.repeat(15)}-${'+'.repeat(16)}`;
    expect(published({ a: '+'.repeat(b.length), b })).to.deep.equal([
      ...Array<string>(4).fill('ab'),
      ...Array<string>(32).fill('a'),
      'ab',
    ]);
  });

  it('keeps a gateway through short failures', () => {
    expect(new Set(published({ a: '++++++++', b: '+---+---' }))).to.deep.equal(new Set(['ab']));
  });

  it("continues from the last leader's set", () => {
    expect(published({ a: '++++', b: '----', c: '++++' }, ['a', 'b'])).to.deep.equal(['ab', 'ab', 'ab', 'a']);
  });

  it('withdraws a drained gateway at once, and uses it again if no other answers', () => {
    expect(published({ a: '++----', b: '+ddddd' })).to.deep.equal(['ab', 'a', 'a', 'a', 'a', 'b']);
  });

  it('changes nothing while no gateway answers', () => {
    expect(new Set(published({ a: '+------', b: '++-----' }))).to.deep.equal(new Set(['ab']));
  });

  it('never adds a failing gateway, nor keeps one for 6 s while another answers', () => {
    const results = fc.string({ unit: fc.constantFrom('+', '-', '-', 'd'), minLength: 40, maxLength: 40 });
    const check = (probes: Record<string, string>): void =>
      published(probes).forEach((ids, round, all) => {
        const isAnyUp = Object.values(probes).some((each) => each[round] !== '-');
        if (isAnyUp) expect(ids).to.not.equal('');
        for (const id of ids) {
          if (!all[round - 1]?.includes(id)) expect(probes[id]![round]).to.not.equal('-');
          if (isAnyUp) expect(probes[id]!.slice(0, round + 1)).to.not.match(/----$/);
        }
      });
    fc.assert(fc.property(fc.record({ a: results, b: results, c: results }), check), { seed: 1 });
  });

  it('publishes a private address only if the label names it', () => {
    const of = (address: string, label?: string): string[] =>
      publicAddressesOf({
        status: { address },
        spec: { Labels: label && { 'enxame.gateway.addresses': label } },
      } as Node);
    expect([
      of('10.0.0.1'),
      of('8.8.4.4'),
      of('8.8.4.4', '10.0.0.1, 2001:DB8:0::7'),
      of('8.8.4.4', '10.0.0.1,edge'),
    ]).to.deep.equal([[], ['8.8.4.4'], ['10.0.0.1', '2001:db8::7'], []]);
  });

  it("accepts only names that are safe in a name server's commands", () => {
    const namesOf = (name: string): string[] => providerFrom({ names: [name], command: '/bin/true' }).names;
    expect([' Edge.Example.com. ', 'bücher.example', '*.example.com'].flatMap(namesOf)).to.deep.equal([
      'edge.example.com',
      'xn--bcher-kva.example',
      '*.example.com',
    ]);
    for (const name of [
      '',
      'edge',
      'a.example b.example',
      'https://a.example',
      'a.example/b',
      '1.2.3.4',
      'a..example',
    ])
      expect(() => namesOf(name), name).to.throw('invalid --dns');
  });
});
