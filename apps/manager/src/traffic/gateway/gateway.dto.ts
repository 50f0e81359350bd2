import { Field } from '../../api/routing/index.js';

export class RouteQueryDto {
  @Field('string', {
    optional: true,
    description: 'Return only the routes of the service with this name or ID',
  })
  service?: string;
  @Field('boolean', { optional: true, description: 'Return only routes with errors' }) failing?: boolean;
  @Field('string', {
    optional: true,
    description: 'Ask the tasks of this stack whether they listen on the ports of their routes',
  })
  checkPortsOf?: string;
}

export class RouteCertificateDto {
  @Field('string') name!: string;
  @Field('string', {
    optional: true,
    description:
      "The certificate's source: `cluster`, `acme` or `secret`. Omitted if there is no certificate yet",
  })
  issuer?: string;
  @Field('string', { optional: true, description: 'When the certificate expires, in RFC 3339 format' })
  expiresAt?: string;
  @Field('string', { optional: true }) error?: string;
}

export class RouteDto {
  @Field('string', {
    description:
      "The route's name: SERVICE@enxame for an enxame.http route, or ROUTER@swarm for a Traefik router",
  })
  name!: string;
  @Field('string', {
    description: 'One entry of the enxame.http label, or a Traefik rule. Empty if the rule cannot be read',
  })
  rule!: string;
  @Field(['string']) hosts!: string[];
  @Field(['string']) urls!: string[];
  @Field('string', { description: 'The service whose labels define the route' }) service!: string;
  @Field('string') serviceId!: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', {
    values: ['active', 'no-tasks', 'closed', 'refused'],
    description:
      "The route's state. `no-tasks`: the gateway returns 503 or makes requests wait. `closed`: the gateway returns 404. `refused`: the gateway does not serve the route",
  })
  state!: 'active' | 'no-tasks' | 'closed' | 'refused';
  @Field('integer', { description: "The number of tasks that can handle the route's requests" })
  tasks!: number;
  @Field('string', {
    optional: true,
    values: ['disabled', 'starting', 'down', 'traefik'],
    description:
      "Why no gateway listens on the route's port. `starting`: a gateway has not reported yet. `traefik`: the route is left to Traefik. Omitted if one listens",
  })
  noGateway?: 'disabled' | 'starting' | 'down' | 'traefik';
  @Field('integer', {
    optional: true,
    description:
      'With `checkPortsOf`: the port that the gateway connects to, if a task does not listen there',
  })
  closedPort?: number;
  @Field([RouteCertificateDto]) certificates!: RouteCertificateDto[];
  @Field(['string']) errors!: string[];
  @Field(['string']) warnings!: string[];
}

export class GatewayProblemDto {
  @Field('string') message!: string;
  @Field(['string'], { description: 'The host names of the nodes that report the problem' }) nodes!: string[];
  @Field('boolean', { optional: true, description: 'True if all these nodes still listen for HTTPS' })
  servesHttps?: boolean;
}

export class RouteListDto {
  @Field([RouteDto]) items!: RouteDto[];
  @Field([GatewayProblemDto], {
    description: 'Problems with the gateways themselves. Empty for tokens limited to stacks',
  })
  problems!: GatewayProblemDto[];
  @Field('boolean', {
    optional: true,
    description: 'True if the gateways have problems that a token limited to stacks may not see',
  })
  hasHiddenProblems?: boolean;
  @Field('integer', {
    description:
      'The number of services whose Traefik labels are ignored because Traefik label support is off',
  })
  ignoredTraefikServices!: number;
}

const descriptions = {
  enabled: 'Whether the gateway is enabled. If false, no node listens, even if there are routes',
  traefikLabels: "Whether the gateway serves the routes defined by services' Traefik labels",
  trustedPeers: 'The addresses and CIDR ranges whose X-Forwarded-* headers are trusted',
  proxyProtocol: 'Whether connections from trusted peers must start with a PROXY protocol header',
  accessLog: 'Whether each gateway logs a JSON line for each request',
};

export class GatewayDto {
  @Field('boolean', { description: descriptions.enabled }) enabled!: boolean;
  @Field('boolean', { description: descriptions.traefikLabels }) traefikLabels!: boolean;
  @Field(['string'], { description: descriptions.trustedPeers }) trustedPeers!: string[];
  @Field('boolean', { description: descriptions.proxyProtocol }) proxyProtocol!: boolean;
  @Field('boolean', { description: descriptions.accessLog }) accessLog!: boolean;
  @Field(['string'], { description: 'The host names of the gateway nodes' }) nodes!: string[];
}

export class GatewayChangeDto {
  @Field('boolean', { optional: true, description: descriptions.enabled }) enabled?: boolean;
  @Field('boolean', { optional: true, description: descriptions.traefikLabels }) traefikLabels?: boolean;
  @Field(['string'], { optional: true, description: descriptions.trustedPeers }) trustedPeers?: string[];
  @Field('boolean', { optional: true, description: descriptions.proxyProtocol }) proxyProtocol?: boolean;
  @Field('boolean', { optional: true, description: descriptions.accessLog }) accessLog?: boolean;
  @Field('boolean', {
    optional: true,
    description:
      "Turn on Traefik labels even if Traefik's configuration is unread, or labels reach outside a limited token's stacks",
  })
  force?: boolean;
}
