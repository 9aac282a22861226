// The types of Docker Engine API routes and their dependencies. Routes only translate. The engine and the managers make
// the decisions.

import type { Socket } from "node:net";
import type { AgentComponents } from "../../../agent/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { EventSource } from "../../../proto/model/monitoring/events.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { CheckedResponses } from "../../docker/json/responses.ts";
import type { Gate } from "../access/gate.ts";
import type { RouteKey } from "../access/route-permissions.ts";
import type { Scopes } from "../access/view/scope.ts";
import type { DaemonOptions } from "../settings/options.ts";
import type { ApiResponse, JsonResponse } from "./server/response.ts";
import type { Peer } from "./server/peer.ts";
import type { ApiRequest } from "./server/request.ts";

interface LocalManager extends EventSource {
  readonly nodeId: string;
  readonly users: Scopes;
  serviceSpec(id: string): NormalizedServiceSpec | undefined;
}

/** Handlers are called in-process with the request as their context: `control.getCluster({}, request)`. */
export interface Backend {
  /** Calls throw on a node that is not a manager, which results in a 503. */
  readonly control: Handlers<typeof ControlService>;
  readonly local: Handlers<typeof LocalService>;
  readonly gate: Gate;
  readonly components: AgentComponents;
  /** Does no I/O. */
  readonly role: () => "none" | "worker" | "manager" | "locked";
  /** Undefined on a node that is not a manager. */
  readonly manager: () => LocalManager | undefined;
  /** Serves another connection to this API. */
  readonly acceptAs: (socket: Socket, peer: Peer) => void;
  readonly options: DaemonOptions;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A thrown SwarmError or HttpError becomes the response (server/errors.ts). */
export type Route<Result extends ApiResponse = ApiResponse> = (
  request: ApiRequest,
  backend: Backend,
) => Result | Promise<Result>;

/** The response of a route that the CLI reads. */
export type RouteResponse<Key extends keyof CheckedResponses> = JsonResponse<CheckedResponses[Key]>;

export type CheckedRoute<Key extends keyof CheckedResponses> = Route<RouteResponse<Key>>;

/**
 * Keyed by "METHOD /path". A single `{ref}` in the path matches any text, including slashes, and becomes `request.ref`.
 * The longest matching key wins: "GET /services/{ref}/logs" before "GET /services/{ref}".
 */
export type Routes = Readonly<Partial<Record<RouteKey, Route>>> & {
  readonly [Key in keyof CheckedResponses]?: CheckedRoute<Key>;
};
