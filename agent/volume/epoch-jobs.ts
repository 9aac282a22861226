// The handlers of the jobs that activate and retire this node's copies.

import { assert } from "../../proto/base/assert.ts";
import type { LeaseGrantor } from "./lease/grantor.ts";
import type { JobHandler, VolumeCopies } from "./types.ts";

export function createEpochHandlers(
  copies: VolumeCopies,
  grantor: LeaseGrantor,
): Readonly<Record<"activate" | "retire", JobHandler>> {
  return {
    activate: {
      run: async ({ job: { remover, volume, work }, signal }) => {
        assert(work?.$case === "activate", "the job is an activation");
        if (work.value.awaitsLease === true) await grantor.untilExpired(volume, signal);
        await copies.activate(volume, { ...work.value, remover }, signal);
        return {};
      },
    },
    retire: {
      run: async ({ job: { volume, work }, signal }) => {
        assert(work?.$case === "retire", "the job is a retirement");
        await copies.retire(volume, work.value, signal);
        return {};
      },
    },
  };
}
