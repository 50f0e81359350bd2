/** `@Field()` declares a DTO property once for validation, the OpenAPI document and the client's types. */
import { validateBody } from '#libs/docker-api';
import type { Type } from '@nestjs/common';
import { Type as TransformTo } from 'class-transformer';
import {
  IsArray,
  IsBoolean,
  IsIn,
  IsInt,
  IsNumber,
  IsObject,
  IsOptional,
  IsString,
  Max,
  Min,
  ValidateNested,
  type ValidationOptions,
} from 'class-validator';
import { IsStringMap } from '../edge/rules.js';

/** `labels` is a map of strings, `object` any JSON object. */
export type ItemType = 'string' | 'integer' | 'number' | 'boolean' | 'labels' | 'object' | Type;

export interface FieldOptions {
  description?: string;
  optional?: boolean;
  /** The only strings allowed. */
  values?: readonly string[];
  min?: number;
  max?: number;
}

export interface DeclaredField extends FieldOptions {
  name: string;
  type: ItemType;
  isArray: boolean;
}

const fieldsKey = 'enxame:fields';

/** `@Field(['string'])` is an array of strings. Other class-validator decorators may be added to the same property. */
export function Field(declared: ItemType | [ItemType], options: FieldOptions = {}): PropertyDecorator {
  return (target, property) => {
    const isArray = Array.isArray(declared);
    const field = { ...options, name: String(property), type: isArray ? declared[0] : declared, isArray };
    const Dto = target.constructor as Type;
    Reflect.defineMetadata(fieldsKey, [...fieldsOf(Dto), field], Dto);
    for (const rule of rulesOf(field)) rule(target, property);
  };
}

/** Includes inherited fields. Empty for a class without `@Field()`. */
export function fieldsOf(Dto: Type): readonly DeclaredField[] {
  return (Reflect.getMetadata(fieldsKey, Dto) as DeclaredField[] | undefined) ?? [];
}

function rulesOf({ type, isArray, optional, values, min, max }: DeclaredField): PropertyDecorator[] {
  const each = { each: isArray };
  return [
    ...(optional ? [IsOptional()] : []),
    ...(isArray ? [IsArray()] : []),
    ...typeRules(type, each),
    ...(values ? [IsIn(values, each)] : []),
    ...(min === undefined ? [] : [Min(min, each)]),
    ...(max === undefined ? [] : [Max(max, each)]),
  ];
}

function typeRules(type: ItemType, each: ValidationOptions): PropertyDecorator[] {
  switch (type) {
    case 'string':
      return [IsString(each)];
    case 'integer':
      return [IsInt(each)];
    case 'number':
      return [IsNumber({}, each)];
    case 'boolean':
      return [IsBoolean(each)];
    case 'labels':
      return [IsStringMap(each)];
    case 'object':
      return [IsObject(each)];
    default:
      return [IsObject(each), ValidateNested(each), TransformTo(() => type)];
  }
}

/** Converts a query string to the declared types and validates it. An array is a repeated parameter. */
export function parseQuery<T extends object>(Dto: new () => T, query: URLSearchParams): T {
  const entries = fieldsOf(Dto)
    .filter(({ name }) => query.has(name))
    .map(({ name, type, isArray }) => {
      const values = query.getAll(name).map((text) => convert(type, text));
      return [name, isArray ? values : values[0]];
    });
  return validateBody(Dto, Object.fromEntries(entries));
}

/** Text that cannot be converted stays text, so that validation names the parameter. */
function convert(type: ItemType, text: string): unknown {
  if ((type === 'integer' || type === 'number') && /^-?\d+(\.\d+)?$/.test(text)) return Number(text);
  if (type === 'boolean' && /^(true|false|1|0)$/.test(text)) return text === 'true' || text === '1';
  return text;
}
