import { expect } from 'chai';
import { withAddresses } from './network-address.js';

describe('network file systems', () => {
  const resolve = (name: string): Promise<string> =>
    name === 'nas.lan'
      ? Promise.resolve('10.0.0.9')
      : Promise.reject(new Error(`getaddrinfo ENOTFOUND ${name}`));
  const at = (type: string, device: string, ...options: string[]) =>
    withAddresses({ type, device, options }, resolve);

  it('are passed to the kernel with addresses instead of host names', async () => {
    const cases: [Awaited<ReturnType<typeof at>>, string, string[]][] = [
      [await at('nfs', ':/data', 'addr=nas.lan', 'nolock'), ':/data', ['addr=10.0.0.9', 'nolock']],
      [await at('nfs', ':/data', 'addr=10.0.0.1'), ':/data', ['addr=10.0.0.1']],
      [await at('nfs', ':/data', 'addr=fd00::1'), ':/data', ['addr=fd00::1']],
      [await at('cifs', '//nas.lan/a b/c', 'username=u'), '//10.0.0.9/a b/c', ['username=u']],
      [await at('cifs', '//nas.lan/a', 'addr=nas.lan'), '//nas.lan/a', ['addr=10.0.0.9']],
      [await at('tmpfs', '//nas.lan/a', 'addr=nas.lan'), '//nas.lan/a', ['addr=nas.lan']],
    ];
    for (const [filesystem, device, options] of cases)
      expect(filesystem).to.include({ device }).and.deep.include({ options });
  });

  it('report a name that cannot be resolved', async () => {
    const words = await at('nfs', ':/data', 'addr=lost.lan').then(
      () => undefined,
      (error: Error) => error.message,
    );
    expect(words).to.equal(
      'error resolving passed in network volume address: lookup lost.lan: getaddrinfo ENOTFOUND lost.lan',
    );
  });
});
