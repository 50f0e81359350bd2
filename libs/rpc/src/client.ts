import {
  type ChannelCredentials,
  type ChannelOptions,
  type Client,
  type ClientOptions,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { channelCredentials, type ClientTls } from './credentials.js';
import { fromServiceError } from './errors.js';

export const messageBytesMax = 16 * 1024 * 1024;

/** Keep-alive pings detect a server that disappeared without closing the connection. */
const pings: ChannelOptions = {
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.keepalive_permit_without_calls': 1,
};

const channelOptions: ChannelOptions = {
  'grpc.max_receive_message_length': messageBytesMax,
  'grpc.max_send_message_length': messageBytesMax,
  'grpc.enable_channelz': 0,
  // The node's proxy settings apply only to traffic that leaves the cluster.
  'grpc.enable_http_proxy': 0,
  // The caller decides when to retry. A short backoff and a private subchannel pool make sure that a retry really
  // reconnects.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.use_local_subchannel_pool': 1,
};

type ClientConstructor<C extends Client> = new (
  address: string,
  credentials: ChannelCredentials,
  options?: Partial<ClientOptions>,
) => C;

/**
 * Creates a client with its own channel, which the caller must close. `target` is host:port. Set `hasHeartbeats` if the
 * caller detects a silent server itself, which turns pings off.
 */
export function createRpcClient<C extends Client>(
  Constructor: ClientConstructor<C>,
  target: string,
  tls: ClientTls,
  { hasHeartbeats = false } = {},
): C {
  const { credentials, options } = channelCredentials(tls);
  return new Constructor(target, credentials, {
    ...channelOptions,
    ...(hasHeartbeats ? {} : pings),
    ...options,
  });
}

/** Makes a unary call with a deadline. Rejects with an EnxameError. */
export function callUnary<Request, Response>(
  method: (
    request: Request,
    metadata: Metadata,
    options: { deadline: number },
    callback: (error: ServiceError | null, response: Response) => void,
  ) => unknown,
  request: Request,
  options: { timeoutMs: number },
): Promise<Response> {
  return new Promise((resolve, reject) => {
    method(request, new Metadata(), { deadline: Date.now() + options.timeoutMs }, (error, response) => {
      if (error) reject(fromServiceError(error));
      else resolve(response);
    });
  });
}
