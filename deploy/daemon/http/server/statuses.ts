// Overrides error statuses for routes where Docker deviates from its usual mapping.

import { type ErrorCode, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Route } from "../route.ts";
import { HttpError, isWrongNode } from "./errors.ts";

export function withStatuses(statuses: Readonly<Partial<Record<ErrorCode, number>>>, route: Route): Route {
  return async (request, backend) => {
    try {
      return await route(request, backend);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      const status = statuses[error.code];
      if (status === undefined || isWrongNode(error)) throw error;
      throw new HttpError(status, error.message, { cause: error, reason: error.reason });
    }
  };
}
