/** Checks images against a requested platform, such as `--platform linux/amd64`. */
import {
  fitsPlatform,
  hostPlatform,
  platformOf,
  platformText,
  type Image,
  type Platform,
} from '#libs/images';
import { EnxameError } from '#libs/model';

type OwnPlatform = Pick<Image, 'architecture' | 'os' | 'variant'>;

export function checkPlatform(wanted: string, reference: string, image: OwnPlatform): void {
  const mismatch = (text: string): EnxameError =>
    new EnxameError(
      'not-found',
      `image with reference ${reference} was found but does not provide the specified platform (${text})`,
    );
  // Any operating system other than Linux is a mismatch, even an unknown one.
  if (/^(?!linux\/)[a-z0-9_.-]+\/[a-z0-9_.-]+(\/[a-z0-9_.-]+)?$/i.test(wanted)) throw mismatch(wanted);
  const platform = platformOf(wanted);
  if (platform === undefined || fitsPlatform(image, platform)) return;
  throw mismatch(platformText(platform));
}

/** Undefined if no platform or no Linux platform is requested. `checkPlatform` reports the latter case. */
export function platformIn(wanted = ''): Platform | undefined {
  return /^linux\/[a-z0-9_.-]+(?:\/[a-z0-9_.-]+)?$/i.test(wanted) ? platformOf(wanted) : undefined;
}

/** Returns the query's platforms in the format of `--platform`. Image deletion calls the parameter `platforms`. */
export function platformsIn(query: URLSearchParams): string[] {
  return [...query.getAll('platform'), ...query.getAll('platforms')]
    .filter((text) => text !== '')
    .map(platformWords);
}

function platformWords(text: string): string {
  try {
    const { os = '', architecture = '', variant = '' } = JSON.parse(text) as Partial<OwnPlatform>;
    return [os, architecture, variant].filter((part) => part !== '').join('/');
  } catch (error) {
    throw new EnxameError('invalid-argument', `failed to parse platform: ${text}`, { cause: error });
  }
}

/**
 * Warns if the image is for another platform that `--platform` did not request. Such an image runs only if the kernel
 * can emulate it.
 */
export function platformWarnings(wanted: string, image: OwnPlatform): string[] {
  const host = hostPlatform();
  if (wanted !== '' || fitsPlatform(image, host)) return [];
  return [
    `The requested image's platform (${platformText(image)}) does not match the detected host platform (${platformText(host)}) and no specific platform was requested`,
  ];
}
