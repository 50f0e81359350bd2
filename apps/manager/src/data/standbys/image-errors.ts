/** A standby's `imageError` has a line for each image that its node could not pull. Pure. */
import type { Service } from '#libs/model';
import type { Standby } from '#libs/orchestrator';

export const imageOf = ({ spec }: Readonly<Service>): string => spec.TaskTemplate.ContainerSpec?.Image ?? '';

export const imageErrorLine = (image: string, error: string): string =>
  `image ${image}: ${error.replaceAll('\n', ' ')}`;

/**
 * Only images that the services use now count, because no pull corrects the record while the home is down.
 * `what` reads "image NAME", or "an image" for a stored error that names none.
 */
export function missingImagesOf(
  { imageError }: Readonly<Standby>,
  services: readonly Readonly<Service>[],
): { what: string; error: string }[] {
  if (imageError === undefined) return [];
  const lines = [...imageError.matchAll(/^image (\S+): (.*)$/gm)];
  if (lines.length === 0) return [{ what: 'an image', error: imageError }];
  return lines.flatMap(([, image = '', error = '']) =>
    services.some((service) => imageOf(service) === image)
      ? { what: `image ${image.replace(/@sha256:\w+$/, '')}`, error }
      : [],
  );
}
