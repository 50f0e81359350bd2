/** The files that `npm run generate:api` writes: the OpenAPI document, and the client's types derived from it. Pure. */
import { streamType, type OpenApiDocument, type OpenApiOperation, type Schema } from './document.js';

/** Returns each file's contents, keyed by its path from the repository's root. */
export function generatedFiles(document: OpenApiDocument): Record<string, string> {
  return {
    'libs/api-client/src/generated/openapi.json': `${JSON.stringify(document, undefined, 2)}\n`,
    'libs/api-client/src/generated/operations.ts': clientSource(document),
  };
}

function clientSource({ paths, components }: OpenApiDocument): string {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
  );
  return [
    "// Generated from the manager's controllers by `npm run generate:api`. Do not edit.\n",
    ...Object.entries(components.schemas).map(
      ([name, schema]) => `export interface ${name} ${typeOf(schema, '')}\n`,
    ),
    'export interface Operations {',
    ...operations.map(({ operation }) => operationSource(operation)),
    '}\n',
    'export const routes = {',
    ...operations.map(
      ({ path, method, operation }) => `  ${operation.operationId}: ['${method}', '${path}'],`,
    ),
    '} as const;\n',
  ].join('\n');
}

function operationSource({
  operationId,
  summary,
  parameters,
  requestBody,
  responses,
}: OpenApiOperation): string {
  const request: Required<Pick<Schema, 'properties' | 'required'>> = { properties: {}, required: [] };
  for (const [key, place] of Object.entries({ params: 'path', query: 'query' })) {
    const own = parameters.filter((parameter) => parameter.in === place);
    if (own.length === 0) continue;
    const required = own.filter((parameter) => parameter.required).map(({ name }) => name);
    const properties = Object.fromEntries(own.map(({ name, schema }) => [name, schema]));
    request.properties[key] = { properties, required };
    if (required.length > 0) request.required.push(key);
  }
  for (const { schema } of Object.values(requestBody?.content ?? {})) {
    request.properties['body'] = schema;
    request.required.push('body');
  }
  const [[mediaType, success] = []] = Object.entries(Object.values(responses)[0]?.content ?? {});
  return [
    `  /** ${summary} */`,
    `  ${operationId}: {`,
    `    request: ${typeOf(request, '    ')};`,
    `    ${mediaType === streamType ? 'line' : 'response'}: ${success ? typeOf(success.schema, '    ') : 'void'};`,
    '  };',
  ].join('\n');
}

function typeOf(schema: Schema, indent: string): string {
  const { $ref, type, items, properties, required = [], additionalProperties } = schema;
  if ($ref !== undefined) return $ref.slice($ref.lastIndexOf('/') + 1);
  if (schema.enum !== undefined) return schema.enum.map((value) => `'${value}'`).join(' | ');
  if (items !== undefined) return `Array<${typeOf(items, indent)}>`;
  if (additionalProperties !== undefined)
    return `Record<string, ${additionalProperties === true ? 'unknown' : 'string'}>`;
  if (properties === undefined) return type === 'integer' ? 'number' : String(type);
  const inner = `${indent}  `;
  const lines = Object.entries(properties).flatMap(([name, property]) => [
    ...(property.description === undefined ? [] : [`${inner}/** ${property.description} */`]),
    `${inner}${name}${required.includes(name) ? '' : '?'}: ${typeOf(property, inner)};`,
  ]);
  return lines.length === 0 ? 'object' : ['{', ...lines, `${indent}}`].join('\n');
}
