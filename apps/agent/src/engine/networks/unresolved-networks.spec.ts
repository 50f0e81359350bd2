import { expect } from 'chai';
import { isUnresolved, type AttachRequest } from './container-interfaces.js';
import { unresolvedInterface, requestOfUnresolved } from './unresolved-networks.js';

describe('an interface on a network that is created later', () => {
  it('keeps the whole request', () => {
    const plain: AttachRequest = { network: 'soon', aliases: [] };
    const full: AttachRequest = {
      network: 'soon',
      aliases: ['db'],
      links: ['cache:c'],
      address: '10.1.0.9',
      ipv6Address: 'fd00::9',
      macAddress: '02:00:00:00:00:09',
      gatewayPriority: 3,
    };
    for (const request of [plain, full]) {
      const link = unresolvedInterface(request, 2, '169.254.1.1');
      expect(isUnresolved(link)).to.equal(true);
      expect(requestOfUnresolved(link)).to.deep.equal({ request, index: 2 });
    }
    expect(isUnresolved({ network: { id: 'n', name: 'soon', aliases: [], isAddressAsked: false } })).to.equal(
      false,
    );
    expect(isUnresolved({})).to.equal(false);
  });
});
