/** `/plugins`. */
import { anyValue, parseFilters, queryFlag, type ApiRequest, type Route } from '#libs/docker-api';
import { familiarString, parseReference, withDefaultTag, type Reference } from '#libs/images';
import { invalidArgument } from '#libs/model';
import { flagOf, streamProgress } from '../images/index.js';
import { capabilitiesOf } from './plugin-config.js';
import type { RegistryCall } from './plugin-content.js';

import type { Plugins } from './plugins.js';
import { authOf, nameOf } from '../images/image-names.js';
import { presentPlugin } from './plugin-view.js';

const filterNames = ['capability', 'enabled'] as const;
const answerSecondsMax = 3_600;

export function pluginRoutes(plugins: Plugins): Route[] {
  return [
    {
      method: 'GET',
      path: '/plugins',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), filterNames);
        const enabled = flagOf(filters, 'enabled', undefined);
        const chosen = plugins
          .list()
          .filter(({ isEnabled }) => enabled === undefined || enabled === isEnabled)
          .filter(({ config }) =>
            capabilitiesOf(config).every((each) =>
              anyValue(filters, 'capability', (value) => value === each),
            ),
          );
        response.json(200, chosen.map(presentPlugin));
      },
    },
    {
      method: 'GET',
      path: '/plugins/privileges',
      handler: async (request, response) => response.json(200, await plugins.privileges(remoteOf(request))),
    },
    {
      method: 'POST',
      path: '/plugins/pull',
      async handler(request, response) {
        const granted = await request.json();
        const remote = remoteOf(request);
        const name = localName(request.query.get('name') ?? '', remote.reference);
        await streamProgress(
          response,
          (write) => plugins.pull({ ...remote, progress: write }, name, granted),
          // The CLI uses this name to configure and enable the plugin next.
          { headers: { 'Docker-Plugin-Name': familiarString(name) } },
        );
      },
    },
    {
      method: 'POST',
      path: '/plugins/create',
      async handler(request, response) {
        const name = parseReference(request.query.get('name') ?? '');
        if (name.digest !== undefined) throw invalidArgument('canonical references are not permitted');
        await plugins.create(withDefaultTag(name), request.raw);
        response.empty(204);
      },
    },
    {
      method: 'GET',
      path: '/plugins/:name+/json',
      handler: async (request, response) => response.json(200, presentPlugin(plugins.find(nameOf(request)))),
    },
    {
      method: 'DELETE',
      path: '/plugins/:name+',
      async handler(request, response) {
        await plugins.remove(nameOf(request), queryFlag(request.query, 'force'));
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/plugins/:name+/enable',
      async handler(request, response) {
        const timeout = request.query.get('timeout') || '0';
        if (!/^\d{1,9}$/.test(timeout))
          throw invalidArgument('the "timeout" parameter must be a number of seconds');
        await plugins.enable(nameOf(request), Math.min(Number(timeout), answerSecondsMax));
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/plugins/:name+/disable',
      async handler(request, response) {
        await plugins.disable(nameOf(request), queryFlag(request.query, 'force'));
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/plugins/:name+/upgrade',
      async handler(request, response) {
        const granted = await request.json();
        const remote = remoteOf(request);
        await streamProgress(response, (write) =>
          plugins.upgrade(nameOf(request), { ...remote, progress: write }, granted),
        );
      },
    },
    {
      method: 'POST',
      path: '/plugins/:name+/push',
      async handler(request, response) {
        const call = { auth: authOf(request), signal: request.signal };
        await streamProgress(response, (write) =>
          plugins.push(nameOf(request), { ...call, progress: write }),
        );
      },
    },
    {
      method: 'POST',
      path: '/plugins/:name+/set',
      async handler(request, response) {
        const changes = await request.json();
        if (!Array.isArray(changes) || !changes.every((each) => typeof each === 'string'))
          throw invalidArgument('the request body must be a list of strings');
        await plugins.set(nameOf(request), changes);
        response.empty(204);
      },
    },
  ];
}

function remoteOf(request: ApiRequest): RegistryCall {
  const reference = withDefaultTag(parseReference(request.query.get('remote') ?? ''));
  return { reference, auth: authOf(request), signal: request.signal };
}

/** `--alias`, or the name in the registry. */
function localName(alias: string, remote: Reference): Reference {
  const { digest, ...named } = alias === '' ? remote : parseReference(alias);
  if (alias !== '' && digest !== undefined) throw invalidArgument('cannot use digest in plugin tag');
  return withDefaultTag(named);
}
