// Generated from the manager's controllers by `npm run generate:api`. Do not edit.

export interface Operations {
  /** Get this document */
  getOpenApi: {
    request: object;
    response: Record<string, unknown>;
  };
}

export const routes = {
  getOpenApi: ['GET', '/enxame/v1/openapi.json'],
} as const;
