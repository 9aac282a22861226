// The view behind the page's header and banners.

import type { NoParams, View } from "./common.ts";

export interface ClusterStatus {
  /** Unless it is live, other views show the last known state. */
  readonly state: "connecting" | "live" | "no-quorum" | "unreachable";
  readonly reason: string;
  /** Such as "alice" or "root". */
  readonly user: string;
  /** "viewer", "deployer" or "admin". Empty for full local access. */
  readonly role: string;
  /** The context, lab or manager. */
  readonly cluster: string;
}

export interface StatusViews {
  readonly status: View<NoParams, ClusterStatus>;
}
