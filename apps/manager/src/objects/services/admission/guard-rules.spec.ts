import { isEnxameError, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { serviceOf } from '../../../releases/deployments/testing/service-text.js';
import { Stage } from '../../../releases/deployments/testing/stage.js';
import { guardRule } from './guard-rules.js';
import { ignoredLabelRule } from './label-rules.js';

const { view } = new Stage().world;
const plain = serviceOf('web:1,site,volume').spec as ServiceSpec;
const labelled = (Labels: object): ServiceSpec => ({ ...plain, Labels: { ...plain.Labels, ...Labels } });

function staged(...lines: string[]): Stage {
  const stage = new Stage();
  for (const line of lines) for (const each of [line, 'quietly 30']) stage.run(each);
  return stage;
}

describe('a guard', () => {
  const refusals = (stored: object, sent: object): string =>
    [...guardRule({ view, before: { spec: labelled(stored) } as never, spec: labelled(sent) })].join();

  for (const [name, on, off, others] of [
    ['enxame.http.auth', 'users', 'off'],
    ['enxame.http.allow', '10.0.0.0/8', 'off'],
    ['enxame.backup', '@daily', 'off'],
    ['enxame.standby', '1m', 'off'],
    ['enxame.failover', 'auto', 'manual', { 'enxame.standby': '1m' }],
  ] as const)
    it(`${name} ends only with the value ${off}`, () => {
      const stored = { ...others, [name]: on };
      expect(refusals(stored, { ...others })).to.include(`or set ${name}=${off}`);
      expect(refusals(stored, { ...others, [name]: off })).to.equal('');
      expect(refusals({ ...others, [name]: off }, { ...others })).to.equal('');
    });

  for (const [what, next, isRefused] of [
    ['an update', 'web:2,site', true],
    ['a new mode', 'web:1,site,global', true],
    ['a new name', 'app:1,site prune=service:web', true],
    ['a new name with "off"', 'app:1,site,public prune=service:web', false],
    ['the end of the site', 'web:2', false],
    ['another site', 'web:1,site,private blog:1,site=blog', false],
  ] as const)
    it(`${isRefused ? 'refuses' : 'accepts'} ${what}`, () => {
      const answer = staged('deploy web:1,site,private').run(`deploy ${next}`);
      expect(answer).to.include(isRefused ? 'would lose its allow list' : 'was started');
    });

  it('of a volume refuses a new name for its service', () => {
    const answer = staged('deploy db:1,volume,copied').run('deploy rows:1,volume prune=service:db:first');
    expect(answer).to.include('would lose its standby');
  });

  for (const way of ['rollback web', 'undo'])
    it(`stays after "${way}", with its secret`, () => {
      const stage = staged('deploy web:1,site', 'deploy web:2,site,private,login=users user=anna', way);
      expect(['show', 'routes', 'users web'].map((line) => stage.run(line).split('\n')[0])).to.deep.equal([
        'web: demo:1 running',
        'shop.example.com -> web (private)',
        'anna',
      ]);
    });

  for (const [name, isRefused] of [
    ['enxame.http.auht', true],
    ['Enxame.HTTP.allow', true],
    ['enxme.backup', true],
    ['enxame.backup.schedule', true],
    ['enxame.team', false],
  ] as const)
    it(`is ${isRefused ? '' : 'not '}taken to be misspelt as ${name}`, () => {
      const objections = [...ignoredLabelRule({ view, before: undefined, spec: labelled({ [name]: 'x' }) })];
      expect(objections.some(isEnxameError)).to.equal(isRefused);
    });

  it('is refused on the containers alone', () => {
    const ContainerSpec = { Image: 'demo:1', Labels: { 'enxame.http.auth': 'users' } };
    const spec = { ...plain, TaskTemplate: { ContainerSpec } };
    expect([...ignoredLabelRule({ view, before: undefined, spec })].some(isEnxameError)).to.equal(true);
  });
});
