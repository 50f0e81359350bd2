/** Building blocks of an explanation. */
import type { ClusterView, PortConfig, Service } from '#libs/model';
import { republish } from '#libs/status';
import type { CauseDto, SuggestionDto } from './why.dto.js';

export function cause(
  kind: CauseDto['kind'],
  message: string,
  more: Partial<Omit<CauseDto, 'kind' | 'message'>> = {},
): CauseDto {
  return { kind, message, details: [], logLines: [], suggestions: [], ...more };
}

export function suggest(text: string, command?: string): SuggestionDto {
  return command === undefined ? { text } : { text, command };
}

export function otherPort(
  view: ClusterView,
  { spec, endpoint }: Readonly<Service>,
  isTaken: (port: PortConfig) => boolean,
): SuggestionDto {
  const port = endpoint?.ports.find(isTaken);
  const published = [...view.services.all()].flatMap((each) => each.endpoint?.ports ?? []);
  return suggest(
    'Stop the other program, or publish a different port',
    port && republish(spec.Name, port, published),
  );
}
