/**
 * Runs a node network in its own process, controlled by JSON lines on stdin. Kernel objects belong to the namespace of
 * the process that creates them, so a test with several nodes needs several processes.
 */
import { createInterface } from 'node:readline';
import { describeError } from '#libs/model';
import type { CallReport, ContainerInterface, TaskNetwork } from '#libs/model';
import type { LocalInterfaceRequest, LocalProgram, NetworkProgram, NodeNetworkOptions } from '../contract.js';
import { NodeNetwork } from './node-network.js';

export type NetworkCommand =
  | { verb: 'apply'; program: NetworkProgram }
  | { verb: 'withdraw'; taskId: string }
  | { verb: 'countConnections'; address: string; idleMs: number }
  | { verb: 'interfacesFor'; containerId: string; networks: TaskNetwork[] }
  | { verb: 'applyLocal'; program: LocalProgram }
  | ({ verb: 'localInterface'; taken: string[] } & Omit<LocalInterfaceRequest, 'taken'>)
  | { verb: 'plug'; pid: number; link: ContainerInterface; others: ContainerInterface[] }
  | { verb: 'unplug'; pid: number; link: ContainerInterface; left: ContainerInterface[] }
  | { verb: 'announceStopping' }
  | { verb: 'portConflicts' }
  | { verb: 'subnetWarnings' }
  | { verb: 'keepReachable'; host: string }
  | { verb: 'linkKey' }
  | { verb: 'takeCalls' }
  | { verb: 'destroy' };

export type NetworkReply = { value: unknown } | { error: string };

async function main(options: NodeNetworkOptions): Promise<void> {
  const network = new NodeNetwork(options);
  await network.start();
  const calls: CallReport[] = [];
  network.watchCalls((report) => calls.push(report));
  const run = (command: NetworkCommand): unknown => {
    switch (command.verb) {
      case 'apply':
        return network.apply(command.program);
      case 'withdraw':
        return network.withdraw(command.taskId);
      case 'countConnections':
        return network.countConnections(command.address, command.idleMs);
      case 'interfacesFor':
        return network.interfacesFor(command);
      case 'localInterface':
        return network.localInterface({ ...command, taken: new Set(command.taken) });
      case 'applyLocal':
        return network.applyLocal(command.program);
      case 'plug':
        return network.plug(command.pid, command.link, command.others);
      case 'unplug':
        return network.unplug(command.pid, command.link, command.left);
      case 'announceStopping':
        return network.announceStopping();
      case 'portConflicts':
        return network.portConflicts();
      case 'subnetWarnings':
        return network.subnetWarnings();
      case 'keepReachable':
        return network.keepReachable({ host: command.host, what: 'a registry' });
      case 'linkKey':
        return network.links.publicKey;
      case 'takeCalls':
        return Object.assign({}, ...calls.splice(0));
      case 'destroy':
        return network.destroy();
    }
  };
  process.stdout.write(`${JSON.stringify({ value: 'started' } satisfies NetworkReply)}\n`);
  for await (const line of createInterface({ input: process.stdin })) {
    let reply: NetworkReply;
    try {
      reply = { value: (await run(JSON.parse(line) as NetworkCommand)) ?? null };
    } catch (error) {
      reply = { error: describeError(error) };
    }
    process.stdout.write(`${JSON.stringify(reply)}\n`);
  }
}

await main(JSON.parse(process.argv[2] ?? '{}') as NodeNetworkOptions);
