// The interface that the kernel's WireGuard and wireguard-go share. Keys are in base64, as `wg` prints them.

export interface WireguardEndpoint {
  /** An IPv4 or IPv6 address. */
  readonly address: string;
  readonly port: number;
}

/** Creates the peer if it does not exist. An absent field keeps its value. */
export interface PeerChange {
  readonly publicKey: string;
  readonly remove?: true;
  readonly endpoint?: WireguardEndpoint | undefined;
  /** In CIDR notation. Replaces the list, and takes each range away from any other peer that has it. */
  readonly allowedIps?: readonly string[] | undefined;
  /** 0 turns keepalives off. Turning them on sends one at once, after a handshake if there is no session. */
  readonly keepaliveSeconds?: number | undefined;
}

/** An absent field keeps its value, and peers that are not listed stay as they are. */
export interface WireguardChange {
  readonly privateKey?: string;
  readonly port?: number;
  readonly peers?: readonly PeerChange[];
}

export interface PeerState {
  readonly publicKey: string;
  /** The configured endpoint, or the source of the peer's latest authenticated packet. */
  readonly endpoint: WireguardEndpoint | undefined;
  readonly allowedIps: readonly string[];
  readonly keepaliveSeconds: number;
  /** 0 if there has been none. */
  readonly lastHandshakeAtMs: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface WireguardState {
  /** Empty if the device has no key. */
  readonly publicKey: string;
  /** 0 if the device does not listen. */
  readonly port: number;
  readonly peers: readonly PeerState[];
}

export interface WireguardLink {
  readonly name: string;
  /** Where the device's network namespace is pinned. Its UDP socket is in the daemon's namespace. */
  readonly path: string;
}

/** One WireGuard device. It outlives the daemon. */
export interface Wireguard {
  readonly implementation: "kernel" | "wireguard-go";
  /** The device's `Link.kind`. */
  readonly kind: string;
  /** Creates the device, up and unconfigured. The namespace must exist, and the device must not. */
  create(mtu: number, signal: AbortSignal): Promise<void>;
  /** A port that is in use fails with `details.errno` EADDRINUSE. */
  configure(change: WireguardChange, signal: AbortSignal): Promise<void>;
  read(signal: AbortSignal): Promise<WireguardState>;
}
