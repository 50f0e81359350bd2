import { Field } from '../../api/routing/index.js';

export class SetGatewayFailoverDto {
  @Field(['string'], {
    optional: true,
    description: 'The DNS names whose A and AAAA records follow the healthy gateways',
  })
  names?: string[];
  @Field('integer', { optional: true, min: 1, max: 300, description: "The records' TTL. Default: 60" })
  ttlSeconds?: number;
  @Field('string', { optional: true, description: 'The absolute path of a program that every manager has' })
  command?: string;
  @Field('string', { optional: true, description: 'A token for Cloudflare, instead of a command' })
  cloudflareToken?: string;
}

export class FailoverGatewayDto {
  @Field('string') node!: string;
  @Field(['string']) addresses!: string[];
  @Field('boolean') isPublished!: boolean;
  @Field('boolean', { description: 'The node is drained or shuts down' }) isLeaving!: boolean;
  @Field('string', { optional: true, description: "Why it failed the leader's last probe" }) fault?: string;
}

export class ManagerCheckDto {
  @Field('string', { optional: true, description: 'Omitted if a manager was asked about itself' })
  node?: string;
  @Field('boolean', { description: 'False if the manager could not be asked' }) hasAnswered!: boolean;
  @Field('string', { optional: true, description: 'Why the manager cannot use the provider' })
  providerFault?: string;
  @Field(['string'], { description: 'The gateways that fail its probe, with the reasons' })
  gatewayFaults!: string[];
}

export class GatewayFailoverDto {
  @Field('string', {
    values: ['off', 'paused', 'publishing', 'no-gateway', 'failing', 'published'],
    description:
      '`paused`: the cluster was restored. `no-gateway`: none answers, so the records stay as they are',
  })
  state!: 'off' | 'paused' | 'publishing' | 'no-gateway' | 'failing' | 'published';
  @Field(['string']) names!: string[];
  @Field('integer', { optional: true }) ttlSeconds?: number;
  @Field('string', { optional: true, description: 'Omitted if the provider is Cloudflare' }) command?: string;
  @Field([FailoverGatewayDto]) gateways!: FailoverGatewayDto[];
  @Field('integer', {
    description: 'For how long DNS caches may still have the addresses from before the last change',
  })
  cachedSeconds!: number;
  @Field('string', { optional: true, description: 'Why the provider has failed' }) error?: string;
  @Field('string', { optional: true, description: "The provider's own words. Only for admins" })
  errorDetail?: string;
  @Field([ManagerCheckDto], { optional: true, description: 'Only in the answers to a change and a test' })
  managers?: ManagerCheckDto[];
}
