/** Docker's default pool comes first. */
const pools = ['10.0.0.0/8', '172.24.0.0/13', '192.168.128.0/17', '100.64.0.0/10'] as const;

/**
 * Chooses the address pool for a new cluster if the user gave none. Prefers a pool that the site does not use, because
 * containers cannot reach machines whose addresses overlap their own networks, and the node's programs cannot reach
 * such containers. Falls back to Docker's default if the site uses them all.
 */
export function chooseAddressPool(isFree: (pool: string) => boolean): string {
  return pools.find(isFree) ?? pools[0];
}
