/** Adapts images for clients of older API versions. */
import type { Image } from '#libs/images';
import { presentImage, presentSummary } from './image-views.js';

type Version = readonly [major: number, minor: number];

export function summaryFor([, minor]: Version, image: Image, sharedBytes?: number): Record<string, unknown> {
  const shown = presentSummary(image, sharedBytes);
  const isNameless = image.tags.length + image.repoDigests.length === 0;
  return {
    ...shown,
    ...(minor < 44 ? { VirtualSize: image.sizeBytes } : {}),
    // The docker CLIs of those versions hide an image that has no name at all.
    ...(minor < 43 && isNameless ? { RepoTags: ['<none>:<none>'], RepoDigests: ['<none>@<none>'] } : {}),
  };
}

/** Container fields that an image's Config included before API 1.50. */
const containerSettings = {
  Hostname: '',
  Domainname: '',
  AttachStdin: false,
  AttachStdout: false,
  AttachStderr: false,
  Tty: false,
  OpenStdin: false,
  StdinOnce: false,
  Image: '',
};

/**
 * `ContainerConfig` describes the step that created the image. Docker has omitted it since API 1.45, but docker-compose
 * 1 uses the newest API version, and reads the volumes from this field whenever it recreates a container.
 */
export function imageFor([, minor]: Version, image: Image): Record<string, unknown> {
  const madeBy = image.history.at(-1)?.created_by ?? '';
  const shown = presentImage(image);
  const config = { ...(minor < 50 ? containerSettings : {}), ...shown.Config };
  return {
    ...shown,
    Config: config,
    ...(minor < 44 ? { VirtualSize: image.sizeBytes } : {}),
    ContainerConfig: { ...config, Cmd: madeBy === '' ? null : madeBy.split(' ') },
  };
}
