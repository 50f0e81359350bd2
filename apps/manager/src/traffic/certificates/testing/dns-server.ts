/** A test DNS server for the manager, Pebble and lego. */
import { AUTHORITATIVE_ANSWER, decode, encode, type Answer, type Question } from 'dns-packet';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const noSuchName = 3;

export class TestDnsServer {
  /** Names that resolve to `address`. */
  readonly names = new Set<string>();
  address = '127.0.0.1';
  textsOf: (name: string) => string[] = () => [];
  readonly #socket = createSocket('udp4', (message, { port, address }) => {
    const { id, questions = [] } = decode(message);
    const answers = questions.flatMap((question) => this.#answer(question));
    const isMissing = questions.some(({ type, name }) => type === 'A' && !this.names.has(name));
    const flags = AUTHORITATIVE_ANSWER | (isMissing ? noSuchName : 0);
    this.#socket.send(encode({ type: 'response', id, flags, questions, answers }), port, address);
  });

  /** Returns `IP:PORT`. */
  async listen(address: string): Promise<string> {
    await once(this.#socket.bind(0, address), 'listening');
    return `${address}:${this.#socket.address().port}`;
  }

  close(): void {
    this.#socket.close();
  }

  #answer({ type, name }: Question): Answer[] {
    if (type === 'A' && this.names.has(name)) return [{ type, name, data: this.address }];
    if (type === 'TXT') return this.textsOf(name).map((data) => ({ type, name, data }));
    return [];
  }
}
