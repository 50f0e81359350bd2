import type { ServiceId } from '#libs/model';
import { expect } from 'chai';
import dnsPacket from 'dns-packet';
import { Responder } from './responder.js';
import { Zone } from './zone.js';

describe('a lookup of a service without a running task', () => {
  async function lookUp(askingService: string, sleepsAfterMs?: number) {
    let isHeld = false;
    const responder = new Responder({
      upstreams: () => [],
      networksOf: () => ['net'],
      nodeAddresses: [],
      serviceOf: (container) => (container === 'c1' ? (askingService as ServiceId) : undefined),
      wake: async () => {
        isHeld = true;
        return false;
      },
    });
    const api = {
      id: 'api',
      name: 'api',
      sleepsAfterMs,
      aliases: { net: [] },
      endpoint: { virtualIps: [] },
      endpoints: [],
    };
    const networks = [{ id: 'net', subnet: '10.0.0.0/16', blocks: {} }];
    responder.setZone(() => new Zone({ networks, balance: [api] } as never));
    const query = dnsPacket.encode({ type: 'query', questions: [{ type: 'A', name: 'tasks.api' }] });
    const reply = await responder.reply(query, { address: '10.0.1.5', container: 'c1' }, 'udp');
    responder.close();
    return { isHeld, isServerFailure: (reply![3]! & 15) === 2, reply };
  }

  it("is held for another service's task", async () => {
    expect(await lookUp('web', 60_000)).to.include({ isHeld: true, isServerFailure: true });
  });

  it('is answered for its own task as if the service never slept', async () => {
    const { reply } = await lookUp('api');
    expect(await lookUp('api', 60_000)).to.deep.equal({ isHeld: false, isServerFailure: false, reply });
  });
});
