/**
 * Validates secrets and configs, with SwarmKit's error messages (`manager/controlapi/secret.go`, `config.go`). Pure.
 */
import { EnxameError, invalidArgument, type PayloadSpec } from '#libs/model';

export type PayloadNoun = 'secret' | 'config';

const nameLengthMax = 64;
const namePattern = /^[a-zA-Z0-9]+(?:[a-zA-Z0-9-_.]*[a-zA-Z0-9])?$/;
const base64Pattern = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const dataBytesMax = { secret: 500 * 1024, config: 1000 * 1024 } as const satisfies Record<
  PayloadNoun,
  number
>;

export function checkPayload(noun: PayloadNoun, spec: PayloadSpec & { Driver?: unknown }): void {
  if (spec.Driver !== undefined) {
    throw new EnxameError(
      'not-implemented',
      `storing a ${noun} in a plugin (the "Driver" field) is not implemented yet`,
    );
  }
  checkPayloadName(spec.Name);
  const templating = spec.Templating?.Name ?? '';
  if (templating !== '' && templating !== 'golang') throw invalid(`invalid templating driver: ${templating}`);
  const data = spec.Data ?? '';
  if (!base64Pattern.test(data)) throw invalid('invalid Data: must be base64');
  const bytes = Buffer.byteLength(data, 'base64');
  if (bytes === 0 || bytes > dataBytesMax[noun]) {
    throw invalid(`${noun} data must be larger than 0 and less than ${dataBytesMax[noun]} bytes`);
  }
}

export function checkPayloadName(name: string): void {
  if (name === '') throw invalid('meta: name must be provided');
  if (name.length > nameLengthMax || !namePattern.test(name)) {
    throw invalid(
      `invalid name, only ${nameLengthMax} [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]`,
    );
  }
}

/**
 * Only labels may change, because running tasks may hold the old content. A stack's objects get new versions instead.
 */
export function checkPayloadUpdate(before: PayloadSpec, after: PayloadSpec): void {
  const changesData = after.Data !== undefined && after.Data !== '' && after.Data !== before.Data;
  if (after.Name !== before.Name || changesData) throw invalid('only updates to Labels are allowed');
}

export function invalid(message: string): EnxameError {
  return invalidArgument(`rpc error: code = InvalidArgument desc = ${message}`);
}
