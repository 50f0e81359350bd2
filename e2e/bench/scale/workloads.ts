/** The workloads that the scale benchmark creates. */
import { call } from '../api-call.js';

const creationsAtOnce = 8;
const stack = { services: 5, replicas: 20 };
/** Limited because every node is sent each task that is behind a published port. */
const publishedStacksMax = 100;
const batchReplicas = 500;

/** The first service of every workload. */
export const firstService = 'stack-0-0';

export const workloads = { stacks: createStacks, batch: createBatch };

/** Returns the prefix length of the largest subnets of which 10.0.0.0/8 holds enough for all networks. */
export function subnetLengthFor(taskCount: number): number {
  const networks = 2 + taskCount / (stack.services * stack.replicas);
  return Math.max(16, 8 + Math.ceil(Math.log2(networks)));
}

/**
 * Each stack has its own overlay network. The first `publishedStacksMax` stacks have a service with a published port.
 */
async function createStacks(socket: string, taskCount: number): Promise<void> {
  await forEachOf(Math.ceil(taskCount / (stack.services * stack.replicas)), async (number) => {
    const network = `stack-${number}`;
    await call(socket, 'POST', '/networks/create', { Name: network, Driver: 'overlay' });
    for (let service = 0; service < stack.services; service++) {
      const replicas = Math.min(
        stack.replicas,
        taskCount - (number * stack.services + service) * stack.replicas,
      );
      if (replicas <= 0) return;
      const isPublished = service === 0 && number < publishedStacksMax;
      await createService(socket, { name: `${network}-${service}`, replicas, network, isPublished });
    }
  });
}

/**
 * Creates tasks on their nodes' bridge networks, so that no other node needs to know about them. Scheduler benchmarks
 * usually place this kind of workload.
 */
async function createBatch(socket: string, taskCount: number): Promise<void> {
  await forEachOf(Math.ceil(taskCount / batchReplicas), (number) => {
    const replicas = Math.min(batchReplicas, taskCount - number * batchReplicas);
    return createService(socket, { name: `stack-${number}-0`, replicas, network: 'bridge' });
  });
}

/** Calls `create` for each number below `count`, concurrently, as several clients would. */
export async function forEachOf(count: number, create: (number: number) => Promise<unknown>): Promise<void> {
  const numbers = Array.from({ length: count }).keys();
  const client = async (): Promise<void> => {
    for (const number of numbers) await create(number);
  };
  await Promise.all(Array.from({ length: creationsAtOnce }, client));
}

interface BenchService {
  name: string;
  replicas: number;
  network: string;
  isPublished?: boolean;
}

export function serviceSpec({ name, replicas, network, isPublished }: BenchService, ForceUpdate = 0): object {
  return {
    Name: name,
    TaskTemplate: {
      ContainerSpec: { Image: 'enxame/demo:1' },
      RestartPolicy: { Condition: 'any', Delay: 0 },
      Networks: [{ Target: network }],
      ForceUpdate,
    },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 100, Monitor: 1_000_000 },
    EndpointSpec: { Ports: isPublished ? [{ TargetPort: 80, Protocol: 'tcp' }] : [] },
  };
}

export async function createService(socket: string, service: BenchService): Promise<void> {
  await call(socket, 'POST', '/services/create', serviceSpec(service));
}
