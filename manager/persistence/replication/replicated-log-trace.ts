// Logs the core's trace events that matter to operators.

import type { TraceEvent } from "raft-ts";
import type { Logger } from "../../../proto/base/log.ts";

export function traceLogger(logger: Logger): (event: TraceEvent) => void {
  return (event) => {
    switch (event.kind) {
      case "becameLeader":
        logger.info("elected leader", { term: event.term });
        return;
      case "becameFollower":
        logger.info("following", { term: event.term, leader: event.leader });
        return;
      case "quorumInactive":
        logger.warn("lost contact with a majority of the managers; stepping down", { term: event.term });
        return;
      case "electionStarted":
        logger.debug("requesting votes", { term: event.term });
        return;
      case "confChangeIgnored":
        logger.warn("a membership change was rejected", { reason: event.reason });
        return;
      case "transferStarted":
        logger.info("transferring leadership", { to: event.to, term: event.term });
        return;
      case "logDiverged":
        logger.error("the log conflicts with the leader's", { index: event.index, commit: event.commit });
        return;
      default:
        return;
    }
  };
}
