/** Decorators for DTOs that class-validator lacks, and short names for common combinations of its own. */
import { applyDecorators } from '@nestjs/common';
import { Transform } from 'class-transformer';
import {
  IsArray,
  IsIn,
  IsInt,
  IsOptional,
  IsString,
  Max,
  Min,
  ValidateBy,
  type ValidationOptions,
} from 'class-validator';

/** A map of strings, such as labels. */
export function IsStringMap(options?: ValidationOptions): PropertyDecorator {
  const validate = (value: unknown): boolean =>
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    Object.values(value).every((member) => typeof member === 'string' || member === null);
  const defaultMessage = (): string => 'must be a map of strings';
  return ValidateBy({ name: 'isStringMap', validator: { validate, defaultMessage } }, options);
}

export const OptionalString = (): PropertyDecorator => applyDecorators(IsOptional(), IsString());

export const OptionalStrings = (): PropertyDecorator =>
  applyDecorators(IsOptional(), IsArray(), IsString({ each: true }));

export const OptionalMap = (): PropertyDecorator => applyDecorators(IsOptional(), IsStringMap());

/** Accepts one of the given words, ignoring case. An empty string counts as absent. */
export const OptionalWord = (words: readonly string[]): PropertyDecorator =>
  applyDecorators(
    Transform(({ value }: { value: unknown }) =>
      typeof value === 'string' ? value.toLowerCase() || undefined : value,
    ),
    IsOptional(),
    IsIn(words),
  );

/** Accepts an integer from `min` to `max`. */
export const OptionalInteger = (min = 0, max = Number.MAX_SAFE_INTEGER): PropertyDecorator =>
  applyDecorators(IsOptional(), IsInt(), Min(min), Max(max));
