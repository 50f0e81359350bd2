/**
 * Validates the body of a create request, and caches recent results. Validation takes milliseconds, and a service sends
 * the same body for each replica, differing only in its labels.
 */
import { validateBody } from '#libs/docker-api';
import { ContainerCreateDto } from './create-body.dto.js';
import { isRecord } from '../../build/build-request.js';

const knownMax = 32;
/**
 * The limit for the total text of the cached bodies. It is high because a service may have thousands of mounts, which
 * are the slowest to validate.
 */
const lettersMax = 4_000_000;
const portsMax = 256;
/** Validated bodies, keyed by their JSON without labels. The most recently used comes last. */
const known = new Map<string, Readonly<ContainerCreateDto>>();
let letters = 0;

/** The result is shared with other containers and must not be changed. */
export function checkedBody(raw: object): Readonly<ContainerCreateDto> {
  const { Labels: labels } = raw as { Labels?: unknown };
  if (!isTexts(labels) || hasManyPorts(raw)) return validateBody(ContainerCreateDto, raw);
  const text = JSON.stringify({ ...raw, Labels: {} });
  const body = known.get(text) ?? validateBody(ContainerCreateDto, { ...raw, Labels: {} });
  if (!known.delete(text)) letters += text.length;
  known.set(text, body);
  for (const oldest of known.keys()) {
    if (known.size <= knownMax && letters <= lettersMax) break;
    known.delete(oldest);
    letters -= oldest.length;
  }
  return { ...body, Labels: labels };
}

/** A body with many ports is not cached, because serializing it would take longer than validating it. */
function hasManyPorts({
  HostConfig: host,
}: {
  HostConfig?: { PortBindings?: object | null } | null;
}): boolean {
  return Object.keys(host?.PortBindings ?? {}).length > portsMax;
}

function isTexts(value: unknown): value is Record<string, string> {
  return isRecord(value) && Object.values(value).every((each) => typeof each === 'string');
}
