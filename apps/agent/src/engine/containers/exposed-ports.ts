/** The ports a container exposes, `80/tcp`: its own and its image's. */
import type { ContainerConfig } from '#libs/runtime';
import type { ContainerRouteDependencies } from './dependencies.js';

export function exposedPorts(
  { images }: Pick<ContainerRouteDependencies, 'images'>,
  { image, inspect }: ContainerConfig,
): string[] {
  const shown = inspect?.config as { ExposedPorts?: object } | undefined;
  const ports = Object.keys(shown?.ExposedPorts ?? images.find(image.id)?.config.ExposedPorts ?? {});
  // Compose writes `80` where the image has `80/tcp`.
  return [...new Set(ports.map((port) => (port.includes('/') ? port : `${port}/tcp`)))].sort();
}
