import type { Change } from '#libs/model';
import { stateBackupOf, stateBackups, targetId } from '#libs/restic';
import type { Problem } from '#libs/status';
import { viewOf, withChanges } from '#libs/store';
import { expect } from 'chai';
import type { Incident } from '../events/event-history.js';
import { destinations, mutes, openAlerts, queuedMessages, type Destination } from './alert-tables.js';
import type { Notice } from './notice.js';
import { AlertPlanner, queueLengthMax } from './plan-alerts.js';

const broken = (name: string, more: Partial<Problem> = {}): Problem => ({
  key: name,
  check: 'tasks',
  object: { type: 'service', name },
  service: name,
  message: `${name} is broken.`,
  details: [],
  commands: [],
  ...more,
});
const deadNode = broken('node-2', { object: { type: 'node', name: 'node-2' }, service: undefined });

class Story {
  view = viewOf({});
  nowMs = 0;
  planner = new AlertPlanner();
  incidents: Incident[] = [];
  isHidden = false;
  delivers = true;
  readonly notices: Notice[] = [];

  constructor(all: Record<string, Partial<Destination>> = { ops: {} }) {
    for (const [id, more] of Object.entries(all))
      this.apply([
        destinations.put({
          id,
          name: id,
          kind: 'webhook',
          url: '',
          afterMs: 60_000,
          handledIndex: 1,
          ...more,
        }),
      ]);
  }

  apply(changes: Change[]): void {
    if (changes.length > 0)
      this.view = withChanges(this.view, changes, { index: this.view.index + 1, atMs: this.nowMs });
  }

  /** Checks every 10 s, and returns what was sent. */
  pass(seconds: number, ...problems: Problem[]): string[] {
    const sent: string[] = [];
    for (const endMs = this.nowMs + seconds * 1_000; this.nowMs < endMs; this.nowMs += 10_000) {
      const { view, nowMs, incidents } = this;
      this.apply(this.planner.plan({ view, nowMs, incidents, problems, mayBeHidden: () => this.isHidden }));
      for (const { id, notice } of this.delivers ? queuedMessages.rows(this.view).all() : []) {
        sent.push(
          `${nowMs / 1_000} ${id.split('/')[0]} ${notice.isWorse ? 'worse' : notice.type} ${notice.key}`,
        );
        this.notices.push(notice);
        this.apply([queuedMessages.delete(id)]);
      }
    }
    return sent;
  }
}

describe('planning alerts', () => {
  it('alerts after a minute, reminds daily, and reports the recovery, with no writes in between', () => {
    const story = new Story();
    expect(story.pass(90_000, broken('web'))).to.deep.equal(['60 ops problem web', '86460 ops reminder web']);
    expect(story.pass(600)).to.deep.equal(['90120 ops resolved web']);
    expect(openAlerts.rows(story.view).size).to.equal(0);
    expect(story.view.index).to.be.below(11);
  });

  it('ignores short problems, and short recoveries', () => {
    const story = new Story();
    const flap = (): string[] => [...story.pass(50, broken('web')), ...story.pass(20)];
    expect([...flap(), ...flap()]).to.deep.equal([]);
    expect([...story.pass(70, broken('web')), ...flap(), ...flap()]).to.deep.equal(['200 ops problem web']);
  });

  const [paused, degraded, down] = ([undefined, 'degraded', 'down'] as const).map((severity) =>
    broken('web', { severity, message: `web is ${severity ?? 'paused'}.` }),
  ) as [Problem, Problem, Problem];

  it('sends again each time a problem gets worse, also under a new leader and after a recovery', () => {
    const story = new Story();
    expect(story.pass(100, paused)).to.deep.equal(['60 ops problem web']);
    expect(story.pass(100, degraded)).to.deep.equal(['160 ops worse web']);
    story.planner = new AlertPlanner();
    expect(story.pass(100, down)).to.deep.equal(['260 ops worse web']);
    story.planner = new AlertPlanner();
    expect([...story.pass(100, down), ...story.pass(200, paused)]).to.deep.equal([]);
    expect(story.pass(100, down)).to.deep.equal(['660 ops worse web']);
    expect(story.notices.at(-1)).to.include({ type: 'problem', severity: 'down', message: 'web is down.' });
  });

  it('does not alert again for short peaks and dips, but still reports a lasting outage', () => {
    const story = new Story();
    const flap = (downSeconds: number): string[] =>
      [1, 2, 3].flatMap(() => [...story.pass(30, paused), ...story.pass(downSeconds, down)]);
    expect(flap(40)).to.deep.equal(['60 ops problem web']);
    expect(flap(100)).to.deep.equal(['300 ops worse web']);
  });

  it('sends no "worse" alert for a severity that the first message already reported', () => {
    const story = new Story();
    expect([...story.pass(50, degraded), ...story.pass(300, down)]).to.deep.equal(['60 ops problem web']);
  });

  it('sends no "worse" alert for such a severity under a new leader, but does for a higher one', () => {
    for (const [reported, later] of [
      [down, []],
      [degraded, ['130 ops worse web']],
    ] as const) {
      const story = new Story();
      expect([...story.pass(50, paused), ...story.pass(20, reported)]).to.deep.equal(['60 ops problem web']);
      story.planner = new AlertPlanner();
      expect(story.pass(300, down)).to.deep.equal(later);
    }
  });

  it("tells a stack's destinations that its service is down, even if the cause already has an alert", () => {
    const story = new Story({ shop: { stacks: ['shop'] }, wiki: { stacks: ['wiki'] } });
    const [shop, wiki] = ['shop_db', 'wiki_db'].map((name) =>
      broken(name, { causeKey: 'node-2', severity: 'degraded' }),
    );
    story.pass(100, deadNode, shop!, wiki!);
    expect(story.pass(100, deadNode, { ...shop!, severity: 'down' }, wiki!)).to.deep.equal([
      '160 shop worse node-2',
    ]);
    expect(story.notices.at(-1)!.details[0]).to.equal('shop_db is broken.');
  });

  it('reports each further outage under an open alert once, also if the node was muted after its alert', () => {
    const story = new Story();
    const [tool, shop, wiki] = ['tool', 'shop', 'wiki'].map((name) =>
      broken(name, { causeKey: 'node-2', severity: 'down' }),
    ) as [Problem, Problem, Problem];
    expect(story.pass(100, deadNode, tool)).to.deep.equal(['60 ops problem node-2']);
    expect(story.pass(100, deadNode, tool, shop)).to.deep.equal(['160 ops worse node-2']);
    expect(story.notices.at(-1)!.details[0]).to.equal('shop is broken.');
    story.planner = new AlertPlanner();
    story.apply(['node-2', 'wiki'].map((id) => mutes.put({ id, untilMs: 9_000_000, author: 'root' })));
    expect(story.pass(100, deadNode, tool, shop)).to.deep.equal([]);
    expect(story.pass(200, deadNode, tool, wiki)).to.deep.equal([]);
    expect(story.pass(100, deadNode, tool, wiki, shop)).to.deep.equal(['560 ops worse node-2']);
  });

  it('is quiet about the services of a node that was muted before it went down', () => {
    const story = new Story();
    story.apply([mutes.put({ id: 'node-2', untilMs: 9_000_000, author: 'root' })]);
    const db = broken('db', { causeKey: 'node-2', severity: 'down' });
    expect([...story.pass(100, deadNode), ...story.pass(200, deadNode, db)]).to.deep.equal([]);
  });

  it('takes over an alert that has no stored rank without repeating it', () => {
    const story = new Story();
    story.nowMs = 100_000;
    story.apply([openAlerts.put({ id: 'web', subject: degraded, sinceMs: 0, sentAtMs: { ops: 60_000 } })]);
    expect([...story.pass(100, degraded), ...story.pass(100, down)]).to.deep.equal(['260 ops worse web']);
  });

  it('neither repeats nor loses an alert when the leader keeps changing', () => {
    const story = new Story();
    const sent = [1, 2, 3, 4].flatMap(() => {
      story.planner = new AlertPlanner();
      return story.pass(40, broken('web'));
    });
    expect(sent).to.deep.equal(['60 ops problem web']);
    story.isHidden = true;
    expect(story.pass(300)).to.deep.equal([]);
    story.isHidden = false;
    expect(story.pass(300)).to.deep.equal(['580 ops resolved web']);
  });

  it("sends one alert for a dead node, and tells a stack's destination only about its own services", () => {
    const story = new Story({
      ops: {},
      shop: { stacks: ['shop'] },
      wiki: { stacks: ['wiki'] },
      beat: { kind: 'heartbeat' },
    });
    const effects = [broken('shop_db', { causeKey: 'node-2' }), broken('blog', { causeKey: 'shop_db' })];
    expect(story.pass(100, ...effects, deadNode)).to.deep.equal([
      '60 ops problem node-2',
      '60 shop problem node-2',
    ]);
    expect(story.notices.flatMap(({ details }) => details)).to.deep.equal([
      'Affected services: shop_db, blog.',
      'Affected services: shop_db.',
    ]);
    expect(story.pass(50, broken('shop_db')), 'while it starts again').to.deep.equal([]);
  });

  it("names a standby that can take over in its dead node's alert", () => {
    const story = new Story();
    const commands = ['enxame volume promote data'];
    const standby = {
      key: 'standby/volume/data',
      message: 'It can take over.',
      commands,
      causeKey: 'node-2',
    };
    story.pass(100, broken('db', standby), deadNode);
    expect(story.notices.map(({ details, commands: [first] }) => [details.at(-1), first])).to.deep.equal([
      [standby.message, ...commands],
    ]);
  });

  it('is quiet during a planned reboot, until the node is overdue', () => {
    const story = new Story();
    const db = broken('db', { causeKey: 'node-2' });
    expect(story.pass(300, { ...deadNode, isPlanned: true }, db)).to.deep.equal([]);
    expect(story.pass(100, deadNode, db)).to.deep.equal(['360 ops problem node-2']);
  });

  it('holds back a muted problem until the mute ends', () => {
    const story = new Story();
    story.apply([mutes.put({ id: 'shop', untilMs: 200_000, author: 'root' })]);
    expect(story.pass(300, broken('db', { stack: 'shop' }), broken('blog'))).to.deep.equal([
      '60 ops problem blog',
      '200 ops problem db',
    ]);
    expect(mutes.rows(story.view).size).to.equal(0);
  });

  it('quotes a log line only to a destination that asks, and never the password in a URL', () => {
    const story = new Story({ ops: {}, own: { withLogs: true } });
    const line = 'Last log line: no postgres://shop:hun@ter/2@db/shop';
    story.incidents = [{ index: 2, key: 'rollback', message: '', details: [line], atMs: 0 } as Incident];
    story.pass(100, broken('web', { details: ['cannot pull https://ci:hunter2@hub', line], quotes: [line] }));
    const [error, masked] = [
      'cannot pull https://ci:***@hub',
      'Last log line: no postgres://shop:***@db/shop',
    ];
    expect(story.notices.map(({ details }) => details)).to.deep.equal([
      [],
      [masked],
      [error],
      [error, masked],
    ]);
  });

  it('reports no recovery while the cluster is being restored', () => {
    const story = new Story();
    expect(story.pass(100, broken('web'))).to.deep.equal(['60 ops problem web']);
    story.apply([stateBackups.put({ id: targetId, requested: 0, answered: 0, isRestoring: true })]);
    expect(story.pass(900)).to.deep.equal([]);
    const ended = { isRestoring: undefined, restoreEndedAtMs: story.nowMs };
    story.apply([stateBackups.patch(stateBackupOf(story.view)!, ended)]);
    expect(story.pass(600)).to.deep.equal(['1240 ops resolved web']);
  });

  it('sends a rollback or failed job once, and none from before the destination was added', () => {
    const story = new Story();
    story.incidents = [1, 2].map(
      (index) => ({ index, key: `rollback-${index}`, message: '', atMs: 0 }) as Incident,
    );
    expect(story.pass(100, broken('job', { isEvent: true }))).to.deep.equal([
      '0 ops event rollback-2',
      '60 ops event job',
    ]);
    story.planner = new AlertPlanner();
    expect(story.pass(300)).to.deep.equal([]);
  });

  it('limits the queue of a dead destination, and catches up afterwards', () => {
    const story = new Story();
    const many = Array.from({ length: 250 }, (_, number) => broken(`web${number}`));
    story.delivers = false;
    story.pass(100, ...many);
    expect(queuedMessages.rows(story.view).size).to.equal(queueLengthMax);
    story.delivers = true;
    story.pass(100, ...many);
    expect(story.notices.map(({ key }) => key)).to.have.members(many.map(({ key }) => key));
  });

  it('reports a recovery on time when the leader keeps changing, and then a new fault', () => {
    const story = new Story();
    story.pass(100, broken('web'));
    const sent = [1, 2, 3, 4].flatMap(() => {
      story.planner = new AlertPlanner();
      return story.pass(40);
    });
    expect([...sent, ...story.pass(70, broken('web'))]).to.deep.equal([
      '220 ops resolved web',
      '320 ops problem web',
    ]);
  });

  for (const causeKey of [undefined, 'node-2'])
    it(`counts a recovery from the end of the last relapse (cause: ${causeKey})`, () => {
      const story = new Story();
      story.pass(100, broken('web'));
      story.pass(100);
      story.pass(20, deadNode, broken('web', { causeKey }));
      expect(story.pass(200)).to.deep.equal(['340 ops resolved web']);
    });
});
