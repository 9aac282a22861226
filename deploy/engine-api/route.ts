// What a route of Docker's Engine API is, and what it works with. Routes translate; the engine and the managers decide.

import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { ControlService } from "../../proto/gen/control.ts";
import type { LocalService } from "../../proto/gen/local.ts";
import type { EventSource } from "../../proto/model/events.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import type { CheckedResponses } from "../docker/responses.ts";
import type { Machine } from "../node/machine.ts";
import type { DaemonOptions } from "../node/options.ts";
import type { Answer, JsonAnswer } from "./http/answer.ts";
import type { ApiRequest } from "./http/request.ts";

/** Handlers are called in this process, with the request as their context: `control.getCluster({}, request)`. */
export interface Backend {
  /** Throws at the call on a node that is no manager, which is answered with 503. */
  readonly control: Handlers<typeof ControlService>;
  readonly local: Handlers<typeof LocalService>;
  readonly machine: Machine;
  /** From memory. */
  readonly role: () => "none" | "worker" | "manager";
  /** Undefined on a node that is none. */
  readonly manager: () => EventSource | undefined;
  readonly options: DaemonOptions;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A SwarmError or HttpError that it throws becomes the answer (http/errors.ts). */
export type Route<Result extends Answer = Answer> = (request: ApiRequest, backend: Backend) => Result | Promise<Result>;

/** The answer of a route that the CLI reads. */
export type AnswerOf<Key extends keyof CheckedResponses> = JsonAnswer<CheckedResponses[Key]>;

export type CheckedRoute<Key extends keyof CheckedResponses> = Route<AnswerOf<Key>>;

/**
 * By "METHOD /path". One `{ref}` in the path stands for any text, slashes too, and is `request.ref`. Where several match, the longest
 * counts: "GET /services/{ref}/logs" before "GET /services/{ref}".
 */
export type Routes = Readonly<Record<`${"GET" | "HEAD" | "POST" | "PUT" | "DELETE"} /${string}`, Route>> & {
  readonly [Key in keyof CheckedResponses]?: CheckedRoute<Key>;
};
