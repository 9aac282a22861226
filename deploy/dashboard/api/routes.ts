// The views of routes, their certificates and the routers.

import type { NoParams, Status, View } from "./common.ts";

export interface CertificateInfo {
  readonly status: Status;
  /** Such as "ACME". Empty without TLS. */
  readonly source: string;
  /** 0 until one is issued. */
  readonly expiresAtMs: number;
  readonly reason: string;
}

/** One host of a route. */
export interface RouteRow {
  /** The host and the path. */
  readonly name: string;
  /** An HTTP or HTTPS URL. Empty for a wildcard, and if the routers' state is unknown. */
  readonly url: string;
  /** Empty for the dashboard's route and the cluster's redirects. */
  readonly service: string;
  /** Set if the route can be edited. `stack` is empty outside a stack. */
  readonly editable?: { readonly stack: string; readonly isInMaintenanceMode: boolean } | undefined;
  readonly isRedirect?: boolean;
  readonly port: number;
  /** As in `--route`. */
  readonly options: readonly string[];
  /** Both are absent if the routers' state is unknown, as for a past time. */
  readonly status?: Status | undefined;
  readonly certificate?: CertificateInfo | undefined;
}

export interface RouterRow {
  readonly nodeId: string;
  readonly node: string;
  readonly status: Status;
  readonly error: string;
}

export interface RouteList {
  /** Sorted by name. */
  readonly routes: readonly RouteRow[];
  readonly omitted: number;
  /** Those with problems are first. Absent if their state is unknown. */
  readonly routers?: readonly RouterRow[] | undefined;
}

export interface RouteViews {
  readonly siteUrls: View<NoParams, readonly (readonly [site: string, url: string])[]>;
  /** An empty `service` selects all routes. */
  readonly routes: View<{ readonly service: string }, RouteList>;
}
