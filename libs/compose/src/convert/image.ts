/** Image names as the docker CLI sends them. */
import { familiarString, parseReference, withDefaultTag } from '#libs/images/reference';
import { describeError, type ServiceSpec } from '#libs/model';
import type { Field } from './field.js';

/** `docker.io/library/nginx` becomes `nginx:latest`. */
export function imageOf(field: Field, written = field.required()): string {
  try {
    return familiarString(withDefaultTag(parseReference(written)));
  } catch (error) {
    return field.fail(describeError(error));
  }
}

export function imageNameOf({ TaskTemplate }: ServiceSpec): string {
  return TaskTemplate.ContainerSpec?.Image ?? '';
}
