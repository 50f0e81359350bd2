/** The node's part in removing a preview, or its data. The leader has removed its services first. */
import { validateBody, type Route } from '#libs/docker-api';
import type { ImageStore, ImageUse } from '#libs/images';
import {
  EnxameError,
  imageBaseName,
  invalidArgument,
  previewImageLabel,
  type ContainerId,
  type ImageId,
} from '#libs/model';
import type { ContainerRuntime, VolumeStore } from '#libs/runtime';
import { IsBoolean, Matches } from 'class-validator';
import type { LogHistory } from '../log-history/log-history.js';
import type { RunningBuilds } from './build/running-builds.js';
import { slowRoute } from './volumes/slow-route.js';
import type { VolumeStaging } from './volumes/volume-staging.js';

class RemovalDto {
  /** The keys of the volumes for which a copy may be staged. */
  @Matches(/^[\w.-]+$/, { each: true }) volumes!: string[];
  @IsBoolean() withImages!: boolean;
}

interface Dependencies {
  runtime: Pick<ContainerRuntime, 'list'>;
  volumes: VolumeStore;
  staging: VolumeStaging;
  images: ImageStore;
  builds: RunningBuilds;
  history: LogHistory;
  inUse(id: ImageId): ImageUse | undefined;
  removeContainer(id: ContainerId): Promise<void>;
}

export const previewRemovalRoute = (deps: Dependencies): Route =>
  slowRoute('POST', '/:name/remove-preview', async (stack, request) => {
    if (!/^[\w-]+--[a-z\d-]+$/.test(stack)) throw invalidArgument(`${stack} is not a preview`);
    const { volumes: staged, withImages } = validateBody(RemovalDto, await request.json());
    const isOwn = (name = ''): boolean => name.startsWith(`${stack}_`);
    const { runtime, volumes, staging, history } = deps;
    for (const { phase, config } of runtime.list()) {
      if (!isOwn(config.labels['com.docker.swarm.service.name'])) continue;
      if (phase === 'running') throw new EnxameError('conflict', `container ${config.name} still runs`);
      await deps.removeContainer(config.id);
    }
    for (const key of staged) await staging.discard(`${stack}_${key}`);
    for (const { name } of volumes.list()) if (isOwn(name)) await volumes.remove(name);
    await history.forget(({ name }) => isOwn(name));
    if (withImages) await removeImages(deps, stack, (image) => isOwn(imageBaseName(image)));
    return null;
  });

/** Removes the preview's images. Tags that others have added stay, and so does an image that a container uses. */
async function removeImages(
  { images, builds, inUse }: Dependencies,
  stack: string,
  isOwn: (image: string) => boolean,
): Promise<void> {
  await builds.cancel((query) => query.getAll('t').some(isOwn), 'the preview was removed');
  for (const { id, tags, config } of images.list()) {
    const isWhole = config.Labels?.[previewImageLabel] === stack && tags.every(isOwn);
    if (inUse(id) !== undefined) continue;
    for (const name of isWhole ? [id] : tags.filter(isOwn))
      if (images.find(name) !== undefined) await images.remove(name, { force: true, inUse });
  }
}
