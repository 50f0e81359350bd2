import { declarationOf, type Route } from '#libs/gateway';
import { expect } from 'chai';
import { withoutSites } from './withheld-routes.js';

function routesOf(rule: string): Route[] {
  const Labels = { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': rule };
  const { routes } = declarationOf({ Name: 'web', Labels, TaskTemplate: {} }, { readsTraefikLabels: true });
  return routes.map(({ name, rules, schemes }) => ({
    name,
    rules,
    schemes,
    certificateNames: [],
    middlewares: [],
  }));
}
const matchesOf = (routes: Route[]) => routes.flatMap(({ rules }) => rules.map(({ match }) => match));

describe('a Traefik rule with a withheld site', () => {
  const api = 'Host(`a.test`) && PathPrefix(`/api`)';
  const table: [rule: string, withheld: string, remainder?: string][] = [
    [api, 'a.test/api'],
    [api, 'a.test', api],
    ['Host(`a.test`) || Host(`B.test`)', 'b.test', 'Host(`a.test`)'],
    [`(${api}) || (Host(\`a.test\`) && PathPrefix(\`/v2/\`))`, 'a.test/v2', api],
  ];
  for (const [rule, withheld, remainder] of table)
    it(`leaves ${remainder ?? 'nothing'} of ${rule}`, () => {
      expect(matchesOf(routesOf(rule))).to.have.length(1);
      expect(matchesOf(withoutSites(routesOf(rule), [withheld]))).to.deep.equal(
        remainder ? matchesOf(routesOf(remainder)) : [],
      );
    });
});
