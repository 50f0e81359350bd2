/** Building blocks for the checks in this directory. Each check is a pure function from facts to findings. */

/** A command to run on another node. It is shown with the user's SSH login. */
export interface RemoteCommand {
  address: string;
  command: string;
}

export interface Finding<Command = string> {
  /** `wrong` makes `enxame status` exit 1. `advice`: everything works, but could be safer. */
  kind: 'wrong' | 'advice';
  /** One sentence: what is wrong, on what, and why. */
  what: string;
  /** Evidence, such as an error or a log line. */
  details?: string[];
  /** Suggested commands, the most likely fix first. A trailing `# comment` says when to use one. */
  commands: Command[];
  /** The service and the nodes that it is about, by name. The dashboard shows it on their pages. */
  service?: string;
  nodes?: string[];
}

/** What a check returns. */
export type Found = Finding<string | RemoteCommand>;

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

export const aboutNode = ({ name }: { name: string }, found: Found[]): Found[] =>
  found.map((each) => ({ ...each, nodes: [name] }));

/** Ends a sentence, with the reason if there is one. */
export const because = (reason: string | undefined): string => (reason ? `: ${reason}` : '.');
/** `a, b and c`. */
export const listed = (names: readonly string[]): string => names.join(', ').replace(/, ([^,]*)$/, ' and $1');

export function sshCommand({ address, command }: RemoteCommand, login: string): string {
  // sudo needs a terminal to ask for a password.
  return login === 'root' ? `ssh root@${address} ${command}` : `ssh -t ${login}@${address} sudo ${command}`;
}

/** Fills in the user's SSH login. */
export function forLogin(found: readonly Found[], login: string): Finding[] {
  return found.map((each) => ({
    ...each,
    commands: each.commands.map((one) => (typeof one === 'string' ? one : sshCommand(one, login))),
  }));
}
