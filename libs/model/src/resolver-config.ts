/** Settings of `resolv.conf(5)`. Pure. */
export interface ResolverConfig {
  nameservers: string[];
  /** From the last `search` or `domain` line, which is the one that resolvers use. */
  searchDomains: string[];
  options: string[];
  /** Lines with other keywords, such as `sortlist`. */
  otherLines: string[];
}

/** The container whose DNS queries a shim forwards to the node's resolver, as the shim describes it. */
export interface ResolverAsker {
  container: string;
  /** The container's first address when it started. */
  address: string | undefined;
  /** Upstream servers to use instead of the node's. They are queried from the container's network. */
  servers: string[];
}

export const resolverFile = '/etc/resolv.conf';
/** Lists the upstream servers of systemd-resolved. Where that runs, `resolverFile` names only its local stub. */
export const resolvedFile = '/run/systemd/resolve/resolv.conf';

export function parseResolverConfig(text: string): ResolverConfig {
  const config: ResolverConfig = { nameservers: [], searchDomains: [], options: [], otherLines: [] };
  for (const line of text.split('\n')) {
    const [keyword = '', ...values] = line.trim().split(/\s+/);
    if (keyword === '' || keyword.startsWith('#') || keyword.startsWith(';')) continue;
    const [first] = values;
    if (keyword === 'nameserver') {
      if (first !== undefined) config.nameservers.push(first);
    } else if (keyword === 'search' || keyword === 'domain') {
      if (first !== undefined) config.searchDomains = values;
    } else if (keyword === 'options') config.options.push(...values);
    else config.otherLines.push(line.trim());
  }
  return config;
}

export function isLoopbackAddress(address: string): boolean {
  return address.startsWith('127.') || address === '::1';
}
