/** Description of a node for its cluster. */
import { parseGenericResources, supportedFeatures, type NodeConfig, type NodeDescription } from '#libs/model';
import os from 'node:os';

export function describeNode(config: NodeConfig, engineVersion: string): NodeDescription {
  const generic = parseGenericResources(config.genericResources ?? []) ?? {};
  return {
    hostname: config.nodeName,
    // The kernel's own name, as Docker reports it: constraints match both spellings.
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

/** `disk=ssd`, or a name alone. */
function labelsOf(texts: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => [
      text.split('=', 1)[0] ?? '',
      text.includes('=') ? text.slice(text.indexOf('=') + 1) : '',
    ]),
  );
}
