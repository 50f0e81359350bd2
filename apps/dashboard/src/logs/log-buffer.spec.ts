import { multiplexFrame } from '#libs/docker-api';
import { expect } from 'chai';
import fc from 'fast-check';
import { LogBuffer, lineLengthMax, linesMax } from './log-buffer.js';

const time = '2026-01-02T03:04:05.000000000Z';
const lineOf = (text: string): Buffer =>
  Buffer.from(`${time} com.docker.swarm.node.id=n,com.docker.swarm.task.id=t1 ${text}\n`);
const textsOf = (buffer: LogBuffer, search?: string): string[] =>
  buffer.lines(search).map(({ text }) => text);

describe('LogBuffer', () => {
  it('reads the same lines however the stream is split, with and without a TTY', () => {
    const line = fc.record({ text: fc.string({ unit: 'grapheme' }), isStderr: fc.boolean() });
    const property = fc.property(
      fc.array(line),
      fc.integer({ min: 1, max: 90 }),
      fc.boolean(),
      (lines, size, isTty) => {
        const stream = Buffer.concat(
          lines.map(({ text, isStderr }) =>
            isTty ? lineOf(text) : multiplexFrame(isStderr ? 2 : 1, lineOf(text)),
          ),
        );
        const buffer = new LogBuffer();
        for (let at = 0; at < stream.length; at += size) buffer.push(stream.subarray(at, at + size));
        expect(buffer.lines()).to.deep.equal(
          lines.map(({ text, isStderr }, number) => ({
            number,
            time,
            taskId: 't1',
            text,
            isStderr: isStderr && !isTty,
          })),
        );
      },
    );
    fc.assert(property, { seed: 1 });
  });

  it('drops terminal codes and cuts long lines', () => {
    const buffer = new LogBuffer();
    buffer.push(Buffer.concat([lineOf('\u001b[1;31mred\u001b[0m\tand\r'), lineOf('x'.repeat(100_000))]));
    expect(textsOf(buffer)).to.deep.equal(['red\tand', `${'x'.repeat(lineLengthMax)}…`]);
  });

  it('keeps the newest lines, and searches new lines as they arrive', () => {
    const buffer = new LogBuffer();
    buffer.push(lineOf('First Error'));
    expect(textsOf(buffer, 'eRR')).to.deep.equal(['First Error']);
    buffer.push(lineOf('second error'));
    expect(textsOf(buffer, 'err')).to.deep.equal(['First Error', 'second error']);
    buffer.push(
      Buffer.from(
        lineOf('fine')
          .toString()
          .repeat(1.2 * linesMax),
      ),
    );
    buffer.push(lineOf('last error'));
    expect(buffer.lines().length).to.equal(linesMax + 1);
    expect(textsOf(buffer, 'err')).to.deep.equal(['last error']);
  });
});
