// A gRPC channel to one daemon. It connects on first use and reconnects automatically.

import { type ChannelCredentials, type ChannelOptions, Client, connectivityState, credentials } from "@grpc/grpc-js";
import { MESSAGE_BYTES_MAX } from "./limits.ts";

const OPTIONS: ChannelOptions = {
  "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
  "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.min_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 2_000,
  "grpc.enable_channelz": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.service_config_disable_resolution": 1,
};

/** Pings idle connections too, or a connection to a powered-off manager would still count as ready. */
const KEEPALIVE: ChannelOptions = {
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  "grpc.keepalive_permit_without_calls": 1,
};

export interface RpcChannel {
  /** The peer's name in error messages. */
  readonly peer: string;
  readonly client: Client;
  close(): void;
}

/** `path` must be absolute. There are no keepalive pings, because a user may suspend either end indefinitely. */
export function unixChannel(path: string): RpcChannel {
  return open(`unix:${path}`, credentials.createInsecure(), {}, `the tsswarm daemon at unix://${path}`);
}

/** `addr` is host:port. `security` comes from proto/rpc/tls.ts. */
export function tlsChannel(
  addr: string,
  security: { readonly credentials: ChannelCredentials; readonly options: ChannelOptions },
): RpcChannel {
  return open(addr, security.credentials, { ...KEEPALIVE, ...security.options }, addr);
}

export function isConnected({ client }: RpcChannel): boolean {
  return client.getChannel().getConnectivityState(false) === connectivityState.READY;
}

function open(
  target: string,
  channelCredentials: ChannelCredentials,
  options: ChannelOptions,
  peer: string,
): RpcChannel {
  const client = new Client(target, channelCredentials, { ...OPTIONS, ...options });
  return { peer, client, close: () => client.close() };
}
