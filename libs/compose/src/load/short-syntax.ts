/** Parsers for the one-line forms of ports, mounts and commands. */
import { ComposeError, type Position } from '../contract.js';
import { quoted, valueOf, type Origin, type Value } from './value.js';

export const portsMax = 5_000;

/** `8000-8002` or `8000` as a list. Undefined if the text is neither. */
export function portRange(text: string): number[] | undefined {
  const [, from, to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  if (from === undefined || last < first || last > 65_535) return undefined;
  return Array.from({ length: last - first + 1 }, (_each, index) => first + index);
}

/** `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`, with one result for each target port. */
export function parsePorts(text: string, at: Origin): Value[] {
  const invalid = (why: string): ComposeError => new ComposeError(at, `invalid port ${quoted(text)}: ${why}`);
  const [mapping = '', protocol = 'tcp'] = text.split('/');
  const [target = '', published = '', ...address] = mapping.split(':').reverse();
  const targets = portRange(target);
  const publishedPorts = published === '' ? [] : portRange(published);
  if (targets === undefined || publishedPorts === undefined)
    throw invalid('expected [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL] with ports up to 65535');
  if (targets.length > 1 && published !== '' && publishedPorts.length !== targets.length)
    throw invalid('the published and target port ranges differ in length');
  const hostIp = address
    .reverse()
    .join(':')
    .replace(/^\[|\]$/g, '');
  return targets.map((port, index) =>
    valueOf(
      {
        mode: 'ingress',
        host_ip: hostIp || undefined,
        target: String(port),
        published:
          published === '' ? undefined : targets.length > 1 ? String(publishedPorts[index]) : published,
        protocol: protocol.toLowerCase() || 'tcp',
      },
      at,
    ),
  );
}

const propagations = ['shared', 'rshared', 'slave', 'rslave', 'private', 'rprivate'];
const otherMountOptions = ['ro', 'rw', 'nocopy', 'z', 'Z', 'cached', 'delegated', 'consistent', ''];

/** `[SOURCE:]TARGET[:OPTIONS]` */
export function parseMount(text: string, at: Origin): Value {
  const drive = /^[A-Za-z]:(?=[\\/][^:]*:\/)/.exec(text)?.[0] ?? '';
  const [first = '', target, optionText = '', ...extra] = text.slice(drive.length).split(':');
  if (first === '' || target === '' || extra.length > 0) {
    const why =
      first === ''
        ? 'the source is empty. Check for an unset variable'
        : 'expected [SOURCE:]TARGET[:OPTIONS]';
    throw new ComposeError(at, `invalid volume ${quoted(text)}: ${why}`);
  }
  if (target === undefined) return valueOf({ type: 'volume', target: first }, at);
  const options = optionText.split(',');
  const unknown = options.find(
    (option) => !propagations.includes(option) && !otherMountOptions.includes(option),
  );
  if (unknown !== undefined)
    throw new ComposeError(at, `invalid volume ${quoted(text)}: unknown option ${quoted(unknown)}`);
  const isPath = /^[./~\\]/.test(first);
  const propagation = options.findLast((option) => propagations.includes(option));
  const selinux = options.find((option) => option.toLowerCase() === 'z');
  return valueOf(
    {
      type: isPath ? 'bind' : 'volume',
      source: drive + first,
      target,
      read_only:
        options.lastIndexOf('ro') > options.lastIndexOf('rw')
          ? 'true'
          : options.includes('rw')
            ? 'false'
            : undefined,
      bind: propagation || selinux ? { propagation, selinux } : undefined,
      volume: options.includes('nocopy') ? { nocopy: 'true' } : undefined,
    },
    at,
  );
}

/** Splits a command into words. Quotes and backslashes are interpreted, but `#`, `&&` and `>` are ordinary words. */
export function splitWords(text: string, at: Position): string[] {
  const words: string[] = [];
  let word: string | undefined;
  let quote: string | undefined;
  for (let index = 0; index < text.length; index++) {
    const character = text.charAt(index);
    if (character === '\\' && quote !== "'") word = (word ?? '') + text.charAt(++index);
    else if (character === quote) quote = undefined;
    else if (quote !== undefined) word += character;
    else if (character === '"' || character === "'") [quote, word] = [character, word ?? ''];
    else if (!' \t\r\n'.includes(character)) word = (word ?? '') + character;
    else if (word !== undefined) {
      words.push(word);
      word = undefined;
    }
  }
  if (quote !== undefined) throw new ComposeError(at, `the command has no closing quote (${quote})`);
  return word === undefined ? words : [...words, word];
}
