// What the features need from a leader, as they find it where no node has reported anything. Tests override the rest.

import { silentLogger } from "../../../proto/base/log.ts";
import { CATALOG } from "../../../manager/features/catalog.ts";
import { TermState } from "../../../manager/mechanisms/registration/term-state.ts";
import { StallClock } from "../../../manager/operations/stall-clock.ts";

export function leaderDefaults(termState = new TermState()) {
  return {
    ...CATALOG,
    termState,
    stallClock: new StallClock(),
    logger: silentLogger,
    reports: {},
    beforeDemotion: () => Promise.resolve(),
  };
}
