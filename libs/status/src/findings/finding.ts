/** Building blocks for the checks in this directory. Each check is a pure function from facts to findings. */

/** A command to run on another node. It is shown with the user's SSH login. */
export interface RemoteCommand {
  address: string;
  command: string;
}

export const objectTypes = [
  'cluster',
  'node',
  'service',
  'stack',
  'volume',
  'certificate',
  'destination',
] as const;

/** From bad to worst. A problem without a severity, such as a paused update of a service that still runs, ranks below all of them. */
export const severities = ['degraded', 'critical', 'down'] as const;
export type Severity = (typeof severities)[number];

export interface Identity {
  /** `CHECK/TYPE/NAME`. It stays the same while the problem lasts, although the message changes. */
  key: string;
  check: string;
  object: { type: (typeof objectTypes)[number]; name: string };
}

export interface Finding<Command = string> extends Partial<Identity> {
  /** `wrong` makes `enxame status` exit 1. `advice`: everything works, but could be safer. */
  kind: 'wrong' | 'advice';
  /** One sentence: what is wrong, on what, and why. */
  what: string;
  /** An alert is sent again when this rises. */
  severity?: Severity;
  /** Evidence, such as an error or a log line. */
  details?: string[];
  /** Those of the details that quote what a program has printed, which may include passwords. */
  quotes?: string[];
  /** Suggested commands, the most likely fix first. A trailing `# comment` says when to use one. */
  commands: Command[];
  /** The names of the service and nodes that the finding is about. The dashboard shows the finding on their pages. */
  service?: string;
  nodes?: string[];
  stack?: string;
  /** The host name of the unavailable node that causes the problem. */
  causeNode?: string;
  /** The key of the problem that explains this one. */
  causeKey?: string;
  /** The problem is caused by a reboot that the node announced. */
  isPlanned?: boolean;
  /** The finding reports a one-time event, such as a failed job. */
  isEvent?: boolean;
  /** The service runs again, so this finding does not explain its other problems. */
  isPast?: boolean;
  /** When the leader first saw the problem. */
  beganAtMs?: number;
}

/** What a check returns. */
export type Found = Finding<string | RemoteCommand>;

export type Identified = Found & Identity;

export const theCluster: Identity['object'] = { type: 'cluster', name: 'cluster' };

export const keyOf = (check: string, { type, name }: Identity['object']): string =>
  `${check}/${type}/${name}`;

/** `part` tells apart several findings of one check about one object. */
export function about(check: string, object: Identity['object'], found: Found, part?: string): Identified {
  return { ...found, key: keyOf(check, object) + (part === undefined ? '' : `/${part}`), check, object };
}

export const aboutService = (check: string, name: string, found: Found, part?: string): Identified =>
  about(check, { type: 'service', name }, { ...found, service: name }, part);

/**
 * Derives a `part` for a finding that is identified only by its text. It uses only the first words, because numbers and
 * reasons change.
 */
export const partOf = (text: string): string =>
  (text.toLowerCase().match(/[a-z]+/g) ?? []).slice(0, 6).join('-');

export const problem = (what: string, ...commands: Found['commands']): Found => ({
  kind: 'wrong',
  what,
  commands,
});
export const advice = (what: string, ...commands: Found['commands']): Found => ({
  kind: 'advice',
  what,
  commands,
});
export const onNode = ({ address }: { address: string }, command: string): RemoteCommand => ({
  address,
  command,
});

export const aboutNode = (check: string, { name }: { name: string }, found: Found): Identified =>
  about(check, { type: 'node', name }, { ...found, nodes: [name] });

/** Ends a sentence, with the reason if there is one. */
export const because = (reason: string | undefined): string => (reason ? `: ${reason}` : '.');
/** Formats names as `a, b and c`. */
export const listed = (names: readonly string[]): string => names.join(', ').replace(/, ([^,]*)$/, ' and $1');

/** Quotes a user's text for a suggested command, if a shell would interpret it. */
export const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

export function sshCommand({ address, command }: RemoteCommand, login: string): string {
  // sudo needs a terminal to ask for a password.
  return login === 'root' ? `ssh root@${address} ${command}` : `ssh -t ${login}@${address} sudo ${command}`;
}

/** Fills in the user's SSH login. */
export function forLogin<Each extends Found>(
  found: readonly Each[],
  login: string,
): (Omit<Each, 'commands'> & { commands: string[] })[] {
  return found.map((each) => ({
    ...each,
    commands: each.commands.map((one) => (typeof one === 'string' ? one : sshCommand(one, login))),
  }));
}
