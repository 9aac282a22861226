// The view behind the page's header and banners.

import type { NoParams, View } from "./common.ts";

export interface ClusterStatus {
  /** Unless it is live, other views show the last known state. It stays live during a short election. */
  readonly state: "connecting" | "live" | "no-quorum" | "unreachable" | "not-manager";
  readonly reason: string;
  /** When the state that views show was last current. Absent while it is live, or if that is unknown. */
  readonly asOfMs?: number | undefined;
  /** Views show the last state in the manager's history, because there was no quorum when the page was opened. */
  readonly isHistory?: boolean | undefined;
  /** Such as "alice" or "root". Empty until the cluster has responded. */
  readonly user: string;
  /** "viewer", "deployer" or "admin". Empty for full local access. */
  readonly role: string;
  /** The context, lab or manager. */
  readonly cluster: string;
}

export interface StatusViews {
  readonly status: View<NoParams, ClusterStatus>;
}
