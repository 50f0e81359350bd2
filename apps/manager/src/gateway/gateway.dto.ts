import { Field } from '../api/routing/index.js';

export class RouteQueryDto {
  @Field('string', { optional: true, description: 'Only the routes of this service, by name or ID' })
  service?: string;
  @Field('boolean', { optional: true, description: 'Only routes with errors' }) failing?: boolean;
}

export class RouteCertificateDto {
  @Field('string') name!: string;
  @Field('string', { optional: true, description: 'cluster, acme or secret. Absent: there is none yet' })
  issuer?: string;
  @Field('string', { optional: true, description: 'RFC 3339' }) expiresAt?: string;
  @Field('string', { optional: true }) error?: string;
}

export class RouteDto {
  @Field('string', { description: 'SERVICE@enxame for enxame.http, and ROUTER@swarm for a Traefik router' })
  name!: string;
  @Field('string', { description: 'One entry of enxame.http, or a Traefik rule. Empty if it cannot be read' })
  rule!: string;
  @Field(['string']) hosts!: string[];
  @Field(['string']) urls!: string[];
  @Field('string', { description: 'The service that has the labels' }) service!: string;
  @Field('string') serviceId!: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', {
    values: ['active', 'no-tasks', 'closed', 'refused'],
    description:
      'no-tasks: it answers 503 or holds requests. closed: it answers 404. refused: it is not served',
  })
  state!: 'active' | 'no-tasks' | 'closed' | 'refused';
  @Field('integer', { description: 'Tasks that can take its requests' }) tasks!: number;
  @Field([RouteCertificateDto]) certificates!: RouteCertificateDto[];
  @Field(['string']) errors!: string[];
  @Field(['string']) warnings!: string[];
}

export class GatewayProblemDto {
  @Field('string') message!: string;
  @Field(['string'], { description: 'Host names of the nodes that report it' }) nodes!: string[];
}

export class RouteListDto {
  @Field([RouteDto]) items!: RouteDto[];
  @Field([GatewayProblemDto], {
    description: 'Of the gateways themselves. Empty for tokens limited to stacks',
  })
  problems!: GatewayProblemDto[];
  @Field('integer', { description: 'Services whose Traefik labels are not read, because that is turned off' })
  ignoredTraefikServices!: number;
}

const descriptions = {
  enabled: 'False: no node listens, even if there are routes',
  traefikLabels: "Whether services' Traefik labels count",
  trustedPeers: 'Addresses and CIDR ranges whose X-Forwarded-* headers are believed',
  proxyProtocol: 'Connections from trusted peers must start with a PROXY protocol header',
  accessLog: 'Whether each gateway logs a JSON line for each request',
};

export class GatewayDto {
  @Field('boolean', { description: descriptions.enabled }) enabled!: boolean;
  @Field('boolean', { description: descriptions.traefikLabels }) traefikLabels!: boolean;
  @Field(['string'], { description: descriptions.trustedPeers }) trustedPeers!: string[];
  @Field('boolean', { description: descriptions.proxyProtocol }) proxyProtocol!: boolean;
  @Field('boolean', { description: descriptions.accessLog }) accessLog!: boolean;
  @Field(['string'], { description: 'Host names of the nodes that are gateways' }) nodes!: string[];
}

export class GatewayChangeDto {
  @Field('boolean', { optional: true, description: descriptions.enabled }) enabled?: boolean;
  @Field('boolean', { optional: true, description: descriptions.traefikLabels }) traefikLabels?: boolean;
  @Field(['string'], { optional: true, description: descriptions.trustedPeers }) trustedPeers?: string[];
  @Field('boolean', { optional: true, description: descriptions.proxyProtocol }) proxyProtocol?: boolean;
  @Field('boolean', { optional: true, description: descriptions.accessLog }) accessLog?: boolean;
}
