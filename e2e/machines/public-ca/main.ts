/**
 * `node main.js ADDRESS NAME GATEWAY` plays Let's Encrypt and public DNS on the machines' network: it listens on ADDRESS, and
 * validates NAME at GATEWAY. Prints one line of JSON when it is ready, and exits when its input closes.
 */
import { text } from 'node:stream/consumers';
import { TestDnsServer } from '../../../apps/manager/src/traffic/certificates/testing/dns-server.js';
import { Pebble } from '../../harness/pebble.js';

const [address = '', name = '', gateway = ''] = process.argv.slice(2);
const [dns, pebble] = [new TestDnsServer(), new Pebble()];
dns.names.add(name);
pebble.route = async () => gateway;
const resolver = await dns.listen(address);
await pebble.start(address, resolver);
const options = `--directory ${pebble.directory} --ca ${pebble.caFile} --resolver ${resolver}`;
console.log(JSON.stringify({ options, issuerFile: pebble.issuerFile }));
await text(process.stdin);
pebble.stop();
dns.close();
