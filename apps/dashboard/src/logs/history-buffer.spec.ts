import { expect } from 'chai';
import { HistoryBuffer } from './history-buffer.js';

describe('HistoryBuffer', () => {
  it('reads lines from any chunks, lists a missing node once, and is loaded only once caught up', () => {
    const buffer = new HistoryBuffer();
    const send = (batch: object): void => {
      for (const byte of Buffer.from(`${JSON.stringify({ lines: [], ...batch })}\n`))
        buffer.push(Uint8Array.of(byte));
    };
    const missing = { node: 'node-2', reason: 'it stopped answering' };
    send({ missing, lines: [{ service: 'web', slot: 2, text: '\u001b[31molá' }] });
    expect(buffer.isLoaded).to.equal(false);
    send({ missing, caughtUp: true });
    expect(buffer.lines.map(({ source, text }) => [source?.name, text])).to.deep.equal([['web.2', 'olá']]);
    expect([buffer.isLoaded, buffer.missing]).to.deep.equal([true, [missing]]);
  });
});
