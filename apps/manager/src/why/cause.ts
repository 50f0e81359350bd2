/** Building blocks of an explanation. */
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

export function otherPort(service: string): SuggestionDto {
  return suggest(
    'Stop the other program, or publish a different port (TARGET is the container port)',
    `docker service update --publish-rm TARGET --publish-add NEW_PORT:TARGET ${service}`,
  );
}
