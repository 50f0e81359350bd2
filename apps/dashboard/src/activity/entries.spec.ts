import { expect } from 'chai';
import { EventReader } from './entries.js';

describe('EventReader', () => {
  it('describes events, also when a chunk ends within one', () => {
    const events = [
      ['service', 'create', { name: 'web' }],
      ['service', 'update', { name: 'web', 'image.old': 'web:1@sha256:ab', 'image.new': 'web:2' }],
      [
        'service',
        'update',
        { name: 'web', 'updatestate.old': 'updating', 'updatestate.new': 'rollback_started' },
      ],
      ['container', 'exec_start: true', { name: 'one' }],
      ['container', 'die', { name: 'one', exitCode: '3' }],
      ['node', 'update', { name: 'nó', 'state.old': 'ready', 'state.new': 'down' }],
    ].map(
      ([Type, Action, Attributes]) =>
        `${JSON.stringify({ Type, Action, Actor: { ID: 'x', Attributes }, scope: Type === 'container' ? 'local' : 'swarm', timeNano: 1e6 })}\n`,
    );
    const reader = new EventReader();
    for (const byte of Buffer.from(events.join(''))) reader.push(Uint8Array.of(byte));
    expect(reader.entries.map(({ name, text, isBad }) => [name, text, isBad])).to.deep.equal([
      ['web', 'created', false],
      ['web', 'image web:1 → web:2', false],
      ['web', 'rollout rollback_started', true],
      ['one', 'exited with code 3', true],
      ['nó', 'state ready → down', true],
    ]);
  });
});
