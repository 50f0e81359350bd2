/**
 * Network file systems (`addr=nas.example.com`, `//nas/share`). The kernel does not resolve host names, so they are
 * replaced with addresses, as in Docker's local driver.
 */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { describeError, EnxameError } from '#libs/model';

interface RemoteFilesystem {
  type: string;
  device: string;
  options: readonly string[];
}

const withAddressOption = new Set(['nfs', 'nfs4', 'cifs', 'smb3']);
const withServerInDevice = new Set(['cifs', 'smb3']);
const addressOption = /^addr=(.+)$/;
const share = /^(\/\/|\\\\)([^/\\]+)(.*)$/s;

/** Throws `failed-precondition` if a name cannot be resolved. */
export async function withAddresses<T extends RemoteFilesystem>(
  filesystem: T,
  resolve: (name: string) => Promise<string> = async (name) =>
    (await lookup(name, { order: 'ipv4first' })).address,
): Promise<T> {
  const { type, device, options } = filesystem;
  const addressOf = async (name: string): Promise<string> => {
    if (isIP(name) !== 0) return name;
    try {
      return await resolve(name);
    } catch (cause) {
      throw new EnxameError(
        'failed-precondition',
        `error resolving passed in network volume address: lookup ${name}: ${describeError(cause)}`,
        { cause },
      );
    }
  };
  if (!withAddressOption.has(type)) return filesystem;
  const named = options.find((option) => addressOption.test(option));
  if (named !== undefined) {
    const address = await addressOf(named.slice('addr='.length));
    return {
      ...filesystem,
      options: options.map((option) => (option === named ? `addr=${address}` : option)),
    };
  }
  const [, slashes = '', server = '', path = ''] = share.exec(device) ?? [];
  if (!withServerInDevice.has(type) || server === '') return filesystem;
  return { ...filesystem, device: `${slashes}${await addressOf(server)}${path}` };
}
