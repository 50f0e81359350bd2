/** Builds the OpenAPI 3.1 document of `/enxame/v1/` from the controllers' and DTOs' decorators. Pure. */
import type { Type } from '@nestjs/common';
import { publicPrefix, type DeclaredRoute } from '../routing/declarations.js';
import { fieldsOf, type DeclaredField, type ItemType } from '../routing/field.js';

export interface Schema {
  $ref?: string;
  type?: string;
  description?: string;
  enum?: readonly string[];
  minimum?: number;
  maximum?: number;
  items?: Schema;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema | boolean;
}

type Content = Record<string, { schema: Schema }>;

export interface OpenApiOperation {
  operationId: string;
  summary: string;
  'x-role': string;
  'x-stack-scoped': boolean;
  parameters: { name: string; in: 'path' | 'query'; required: boolean; schema: Schema }[];
  requestBody?: { required: true; content: Content };
  responses: Record<string, { description: string; content?: Content }>;
}

export interface OpenApiDocument {
  openapi: string;
  info: object;
  security: object[];
  paths: Record<string, Record<string, OpenApiOperation>>;
  components: { securitySchemes: object; schemas: Record<string, Schema> };
}

export const streamType = 'application/x-ndjson';

const errorSchema: Schema = {
  type: 'object',
  properties: { message: { type: 'string' } },
  required: ['message'],
};

export function openApiDocument(routes: readonly DeclaredRoute[]): OpenApiDocument {
  const schemas = new Schemas();
  const paths: OpenApiDocument['paths'] = {};
  const ids = new Set<string>();
  const published = routes.filter(({ path }) => path.startsWith(publicPrefix));
  for (const route of published.sort((a, b) => (a.path + a.method < b.path + b.method ? -1 : 1))) {
    if (ids.has(route.name))
      throw new Error(`internal error: two routes under ${publicPrefix} are named ${route.name}`);
    ids.add(route.name);
    (paths[route.path.replace(/:(\w+)/g, '{$1}')] ??= {})[route.method.toLowerCase()] = operationOf(
      route,
      schemas,
    );
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Enxame API',
      version: '1',
      description:
        'Features beyond the Docker Engine API. `x-role` is the lowest role that may call a route.',
    },
    security: [{ token: [] }],
    paths,
    components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } }, schemas: schemas.all() },
  };
}

function operationOf(route: DeclaredRoute, schemas: Schemas): OpenApiOperation {
  const { summary = '', response, stream } = route.operation ?? {};
  const json = 'application/json';
  return {
    operationId: route.name,
    summary,
    'x-role': route.permission.role,
    'x-stack-scoped': route.permission.scoped,
    parameters: [
      ...[...route.path.matchAll(/:(\w+)/g)].map(([, name = '']) => ({
        name,
        in: 'path' as const,
        required: true,
        schema: { type: 'string' },
      })),
      ...(route.query ? fieldsOf(route.query) : []).map((field) => ({
        name: field.name,
        in: 'query' as const,
        required: field.optional !== true,
        schema: schemas.ofField(field),
      })),
    ],
    requestBody: route.body && {
      required: true,
      content: { [json]: { schema: schemas.ofType(route.body) } },
    },
    responses: {
      [route.status]: {
        description: stream ? 'One JSON document per line' : 'Success',
        content: response && { [stream ? streamType : json]: { schema: schemas.ofType(response) } },
      },
      default: { description: 'Error', content: { [json]: { schema: errorSchema } } },
    },
  };
}

/** Collects the schemas of the DTO classes that routes refer to. */
class Schemas {
  readonly #byName = new Map<string, { Dto: Type; schema: Schema }>();

  all(): Record<string, Schema> {
    const sorted = [...this.#byName].sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(sorted.map(([name, { schema }]) => [name, schema]));
  }

  ofField({ type, isArray, description, values, min, max }: DeclaredField): Schema {
    const item = { ...this.ofType(type), enum: values, minimum: min, maximum: max };
    return { ...(isArray ? { type: 'array', items: item } : item), description };
  }

  ofType(type: ItemType): Schema {
    if (type === 'labels') return { type: 'object', additionalProperties: { type: 'string' } };
    if (type === 'object') return { type, additionalProperties: true };
    if (typeof type === 'string') return { type };
    const name = type.name.replace(/Dto$/, '');
    const known = this.#byName.get(name);
    if (known === undefined) {
      const fields = fieldsOf(type);
      const properties = Object.fromEntries(fields.map((field) => [field.name, this.ofField(field)]));
      const required = fields.filter(({ optional }) => !optional).map((field) => field.name);
      this.#byName.set(name, { Dto: type, schema: { type: 'object', properties, required } });
    } else if (known.Dto !== type) throw new Error(`internal error: two DTO classes are named ${name}`);
    return { $ref: `#/components/schemas/${name}` };
  }
}
