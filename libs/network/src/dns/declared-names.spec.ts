import type { RevisionId } from '#libs/model';
import { expect } from 'chai';
import dnsPacket from 'dns-packet';
import type { NetworkProgram, StackNames } from '../contract.js';
import { DeclaredNames } from './declared-names.js';
import { Responder } from './responder.js';
import { Zone } from './zone.js';

describe("a name that the caller's stack declares", () => {
  const db = (stack: string, address: string) => ({
    id: stack,
    name: `${stack}_db`,
    stack,
    endpoint: { mode: 'vip', virtualIps: [{ networkId: 'proxy', address }], ports: [] },
    aliases: { proxy: ['db'] },
    endpoints: [{ taskId: stack, slot: 1, networks: [{ networkId: 'proxy', address: `${address}0` }] }],
  });
  const [blog, shop] = [db('blog', '10.0.0.2'), db('shop', '10.0.0.3')];
  const shopWith = (fields: Partial<StackNames>) =>
    new Map([['shop', { names: [], revisions: [], deployedBy: [], ...fields }]]);
  const withDb = shopWith({ names: ['db', 'web'] });

  async function lookUp(declared: DeclaredNames, container: string, name: string, balance = [blog]) {
    const responder = new Responder({
      upstreams: () => [],
      networksOf: () => ['proxy'],
      stackOf: () => 'shop',
      declared,
      nodeAddresses: [],
    });
    const networks = [{ id: 'proxy', name: 'proxy', subnet: '10.0.0.0/24' }];
    responder.setZone(() => new Zone({ networks, balance } as unknown as NetworkProgram));
    const query = dnsPacket.encode({ type: 'query', id: 1, questions: [{ type: 'A', name }] });
    const reply = await responder.reply(query, { address: '10.0.0.9', container }, 'udp');
    responder.close();
    return dnsPacket.decode(reply!).answers!.map((answer) => ('data' in answer ? answer.data : ''));
  }

  it("has no address until the stack's own service exists", async () => {
    const declared = new DeclaredNames();
    declared.follow(withDb);
    declared.join('web', 'shop', false);
    const names = ['DB', 'tasks.db', 'db.proxy', 'blog_db'];
    expect(await Promise.all(names.map((name) => lookUp(declared, 'web', name)))).to.deep.equal([
      [],
      [],
      ['10.0.0.2'],
      ['10.0.0.2'],
    ]);
    expect(await lookUp(declared, 'web', 'db', [blog, shop])).to.deep.equal(['10.0.0.3']);
  });

  for (const [what, names, answer] of [
    ['has no address if the stack then declares it', ['db', 'web'], []],
    ["is the other stack's if the stack is then complete", ['web'], ['10.0.0.2']],
  ] as const)
    it(`is awaited while the stack is being created, and ${what}`, async () => {
      let nowMs = 0;
      const declared = new DeclaredNames(() => nowMs);
      declared.follow(shopWith({ names: ['web'] }));
      declared.join('web', 'shop', true);
      const early = lookUp(declared, 'web', 'db');
      expect(await lookUp(declared, 'web', 'blog_db')).to.deep.equal(['10.0.0.2']);
      declared.follow(shopWith({ names }));
      nowMs += 3_000;
      expect(await early).to.deep.equal(answer);
    });

  it('stays its own for later tasks too, until the stack is deployed without it', async () => {
    const declared = new DeclaredNames();
    const answers: unknown[] = [];
    for (const [names, deployedBy] of [
      [['db', 'web'], ['first']],
      [['web'], ['first']],
      // A new leader does not know the command.
      [['web'], []],
      [['web'], ['second']],
    ]) {
      declared.follow(shopWith({ names: names!, deployedBy: deployedBy! }));
      declared.join(`task ${answers.length}`, 'shop', false);
      answers.push(await lookUp(declared, `task ${answers.length}`, 'db'));
    }
    expect(answers).to.deep.equal([[], [], [], ['10.0.0.2']]);
  });

  it('leads to the other stack again after a deployment that added it is undone', async () => {
    const declared = new DeclaredNames();
    const follow = (id: string, ...names: string[]) => declared.follow(shopWith({ names, deployedBy: [id] }));
    follow('first', 'web');
    for (const id of ['user', 'other']) declared.join(id, 'shop', false);
    const answers = [await lookUp(declared, 'user', 'db')];
    follow('second', 'db', 'web');
    answers.push(await lookUp(declared, 'user', 'db'));
    follow('undo', 'web');
    declared.join('restarted', 'shop', false);
    for (const id of ['user', 'restarted', 'other']) answers.push(await lookUp(declared, id, 'db'));
    expect(answers).to.deep.equal([['10.0.0.2'], [], ['10.0.0.2'], ['10.0.0.2'], []]);
  });

  it('is awaited by the tasks that a running "docker stack deploy" has made, and by no others', () => {
    const declared = new DeclaredNames();
    const aheadAfter = (revisions: string[], more: { isDeploying?: true }) => {
      declared.follow(shopWith({ revisions: revisions as RevisionId[], ...more }));
      for (const id of revisions) declared.join(id, 'shop', true, id);
      return revisions.filter((id) => declared.isAhead(id));
    };
    expect([
      aheadAfter(['old'], {}),
      aheadAfter(['old', 'web'], { isDeploying: true }),
      aheadAfter(['old', 'web', 'db'], { isDeploying: true }),
      aheadAfter(['old', 'web', 'db'], {}),
    ]).to.deep.equal([[], ['web'], ['web', 'db'], []]);
  });

  it('leads to another stack only for tasks that start after it is dropped', async () => {
    const declared = new DeclaredNames();
    declared.follow(withDb);
    declared.join('earlier', 'shop', false);
    declared.follow(new Map());
    for (const id of ['earlier', 'later']) declared.join(id, 'shop', false);
    expect([await lookUp(declared, 'earlier', 'db'), await lookUp(declared, 'later', 'db')]).to.deep.equal([
      [],
      ['10.0.0.2'],
    ]);
  });
});
