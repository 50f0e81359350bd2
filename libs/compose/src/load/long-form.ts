/** Rewrites every short form in a valid document to its long form, so that merging and conversion see one shape. */
import { ComposeError } from '../contract.js';
import { parseMount, parsePorts, portsMax, splitWords } from './short-syntax.js';
import { childOf, entriesOf, itemsOf, mapChildren, textOf, valueOf, withChild } from './value.js';
import type { Origin, Value } from './value.js';

type Rewrite = (value: Value) => Value;

function keys(rewrites: Record<string, Rewrite>): Rewrite {
  const table = new Map(Object.entries(rewrites));
  return (value) =>
    mapChildren(value, (child, key) => {
      const rewrite = table.get(key);
      if (rewrite === undefined || child.tag === 'reset') return child;
      return { ...rewrite(child), ...(child.tag && { tag: child.tag }) };
    });
}

function all(rewrite: Rewrite): Rewrite {
  return (value) => mapChildren(value, (child) => (child.tag === 'reset' ? child : rewrite(child)));
}

function ifText(
  rewrite: (text: string, at: Origin) => Value,
  otherwise: Rewrite = (value) => value,
): Rewrite {
  return (value) => (typeof value.data === 'string' ? rewrite(value.data, value.at) : otherwise(value));
}

function under(key: string, otherwise?: Rewrite): Rewrite {
  return ifText((text, at) => valueOf({ [key]: text }, at), otherwise);
}

function listAsMapping(entryOf: (text: string, at: Origin) => [string, Value]): Rewrite {
  return (value) => {
    const entries = itemsOf(value)?.map((item) => entryOf(textOf(item) ?? '', item.at));
    return entries ? { ...value, data: new Map(entries) } : value;
  };
}

const asList = ifText((text, at) => valueOf([text], at));
const words = ifText((text, at) => valueOf(splitWords(text, at), at));

const assignments = listAsMapping((text, at) => {
  const cut = text.indexOf('=');
  return cut < 0 ? [text, { data: null, at }] : [text.slice(0, cut), { data: text.slice(cut + 1), at }];
});

/** Converts `extra_hosts` to a list of `host=address`. */
function extraHosts(value: Value): Value {
  const entries = entriesOf(value);
  if (entries === undefined)
    return all(ifText((text, at) => valueOf(text.includes('=') ? text : text.replace(':', '='), at)))(value);
  const lines = [...entries].flatMap(([host, addresses]) =>
    (itemsOf(addresses) ?? [addresses]).map((address) => valueOf(`${host}=${textOf(address)}`, address.at)),
  );
  return { ...value, data: lines.sort((a, b) => (String(a.data) < String(b.data) ? -1 : 1)) };
}

function ports(value: Value): Value {
  let count = 0;
  const data = (itemsOf(value) ?? []).flatMap((item) => {
    const expanded = typeof item.data === 'string' ? parsePorts(item.data, item.at) : [item];
    count += expanded.length;
    if (count > portsMax) throw new ComposeError(item.at, `a service can publish at most ${portsMax} ports`);
    return expanded;
  });
  return { ...value, data };
}

const device = ifText((text, at) => {
  const [source = '', second, third] = text.split(':');
  const isPermissions = third === undefined && /^[rwm]+$/.test(second ?? '');
  return valueOf(
    {
      source,
      target: isPermissions ? source : (second ?? source),
      permissions: isPermissions ? second : third,
    },
    at,
  );
});

/** A hook has some of a service's keys. */
const hook: Rewrite = (value) => service(value);

const service: Rewrite = keys({
  annotations: assignments,
  build: under('context', keys({ args: assignments, labels: assignments, extra_hosts: extraHosts })),
  command: words,
  configs: all(under('source')),
  depends_on: listAsMapping((name, at) => [name, valueOf({ condition: 'service_started' }, at)]),
  deploy: keys({ labels: assignments }),
  devices: all(device),
  dns: asList,
  dns_search: asList,
  entrypoint: words,
  env_file: (value) => all(under('path'))(asList(value)),
  environment: assignments,
  extends: under('service'),
  extra_hosts: extraHosts,
  gpus: ifText((count, at) => valueOf([{ count }], at)),
  healthcheck: keys({ test: ifText((text, at) => valueOf(['CMD-SHELL', text], at)) }),
  label_file: (value) => all(under('path'))(asList(value)),
  labels: assignments,
  networks: listAsMapping((name, at) => [name, { data: null, at }]),
  ports,
  post_start: all(hook),
  pre_start: all(hook),
  pre_stop: all(hook),
  'x-pre_deploy': hook,
  secrets: all(under('source')),
  sysctls: assignments,
  tmpfs: asList,
  triggers: keys({ schedule: (value) => all(under('cron'))(asList(value)) }),
  ulimits: all(ifText((limit, at) => valueOf({ soft: limit, hard: limit }, at))),
  volumes: all(ifText(parseMount, keys({ volume: keys({ labels: assignments }) }))),
});

function resource(value: Value): Value {
  const long = keys({ labels: assignments, 'x-command': words })(value);
  const external = childOf(long, 'external');
  if (external === undefined || entriesOf(external) === undefined) return long;
  const name = childOf(external, 'name') ?? childOf(long, 'name');
  return withChild(withChild(long, 'name', name), 'external', valueOf('true', external.at));
}

export const longForm: Rewrite = keys({
  include: all((item) => keys({ path: asList, env_file: asList })(under('path')(item))),
  services: all(service),
  jobs: all(service),
  networks: all(resource),
  volumes: all(resource),
  secrets: all(resource),
  configs: all(resource),
});
