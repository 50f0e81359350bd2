/** Describes a node to its cluster. */
import { deviceUnitsOf, readNodeDevices } from '#libs/runtime';
import { parseGenericResources, supportedFeatures, type NodeConfig, type NodeDescription } from '#libs/model';
import os from 'node:os';

const devicesIntervalMs = 10_000;

export function describeNode(config: NodeConfig, engineVersion: string): NodeDescription {
  const generic = {
    ...deviceUnitsOf(readNodeDevices()),
    ...parseGenericResources(config.genericResources ?? []),
  };
  return {
    hostname: config.nodeName,
    // Use the kernel's name, as Docker does. Constraints match both spellings.
    platform: { os: 'linux', architecture: os.machine() },
    resources: {
      nanoCpus: os.availableParallelism() * 1e9,
      memoryBytes: os.totalmem(),
      ...(Object.keys(generic).length === 0 ? {} : { generic }),
    },
    engine: { version: engineVersion, labels: labelsOf(config.labels) },
    features: [...supportedFeatures],
  };
}

/** Calls back when the node's devices have changed. A driver may write its CDI file long after the agent has started. */
export function watchDevices(onChange: () => void): void {
  const read = (): string => JSON.stringify(deviceUnitsOf(readNodeDevices()));
  let known = read();
  setInterval(() => {
    const before = known;
    known = read();
    if (known !== before) onChange();
  }, devicesIntervalMs).unref();
}

/** Parses labels such as `disk=ssd`, or a name without a value. */
function labelsOf(texts: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => [
      text.split('=', 1)[0] ?? '',
      text.includes('=') ? text.slice(text.indexOf('=') + 1) : '',
    ]),
  );
}
