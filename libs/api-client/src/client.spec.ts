import { expect } from 'chai';
import { ApiClient, ApiError } from './client.js';
import type { TransportRequest } from './transport.js';

/** Answers every request with this text, one byte per chunk. */
function clientOf(status: number, text: string): { client: ApiClient; sent: TransportRequest[] } {
  const sent: TransportRequest[] = [];
  async function* body(): AsyncGenerator<Uint8Array> {
    for (const byte of new TextEncoder().encode(text)) yield Uint8Array.of(byte);
  }
  const client = new ApiClient(async (request) => {
    sent.push(request);
    return { status, body: body() };
  });
  return { client, sent };
}

describe('API client', () => {
  it('encodes the query and the body, and decodes characters that span chunks', async () => {
    const { client, sent } = clientOf(200, '{"name":"ação"}');
    const query = { label: ['a=1', 'b&c'], limit: 2, after: undefined };
    expect(await client.json('POST', '/x', { query, body: { a: 1 } })).to.deep.equal({ name: 'ação' });
    expect(sent[0]).to.deep.include({
      path: '/x?label=a%3D1&label=b%26c&limit=2',
      headers: { 'content-type': 'application/json' },
      body: '{"a":1}',
    });
  });

  for (const [text, message] of [
    ['{"message":"no such service"}', 'no such service'],
    ['Bad Gateway\n', 'Bad Gateway'],
    ['', 'HTTP status 502'],
  ] as const) {
    it(`throws "${message}" with the status`, async () => {
      const error = await clientOf(502, text)
        .client.call('getOpenApi')
        .catch((thrown: unknown) => thrown);
      expect(error).to.be.instanceOf(ApiError).and.include({ status: 502, message });
    });
  }
});
