import type { ListeningPort } from '#libs/model';

/** A container's program, whose service has a route to port 80. */
export interface Program {
  listeners: ListeningPort[];
  /** How often its ports have been read. */
  looks: number;
  /** With a status, the service has a check. */
  status?: number;
}

const request = { port: 80, path: '/', protocol: 'http', host: '', statuses: [] };

/** What a task's worker learns about the program, from its own node and from the leader. */
export const portsOf = (program: () => Program) => ({
  listenersOf: async () => {
    program().looks++;
    return program().listeners;
  },
  check: async () => ({ passes: program().status === 200, text: `GET / got status ${program().status}` }),
  awaitedPorts: async () => ({
    entryPorts: [80],
    otherPorts: [],
    requiredPorts: [80],
    failsAfterMs: 0,
    check: program().status ? request : undefined,
    mustPass: true,
  }),
});
