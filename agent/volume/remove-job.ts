// The handlers of the jobs that remove volumes, and a stack's images, from this node.

import { defined } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { retry } from "../../proto/base/retry.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { isExternal } from "./backends.ts";
import type { LocalVolumes } from "./local.ts";
import type { VolumeRecord } from "./record.ts";
import type { JobHandler } from "./types.ts";
import type { BuiltImage } from "../../proto/gen/volume-jobs.ts";

export type RemoveImages = (images: readonly BuiltImage[], signal: AbortSignal) => Promise<void>;

const RETRY_MS = 500;

export function removeHandler({ clock, volumes }: Readonly<{ clock: Clock; volumes: LocalVolumes }>): JobHandler {
  return {
    async run({ job: { remover, volume: name, work }, progress, signal }) {
      const { createdAtMs, skipsTrash, stack, waits } = defined(
        work?.$case === "remove" ? work.value : undefined,
        "the removal",
      );
      const check = (record: VolumeRecord): void => {
        if (stack !== "" && (record.labels[STACK_LABEL] !== stack || isExternal(record)))
          throw new SwarmError("PermissionDenied", `volume ${name} is not a local volume of stack ${stack}`);
        if (createdAtMs !== undefined && Math.floor(record.createdAtMs) !== createdAtMs)
          throw new SwarmError("AlreadyExists", `volume ${name} was created again since its removal was requested`);
      };
      const retryIf = (error: unknown): boolean =>
        waits && isSwarmError(error, "FailedPrecondition") && !volumes.hasStandaloneUser(name);
      const onRetry = (error: unknown): void => progress({ error: errorText(error) });
      try {
        await retry({ clock, signal, delay: RETRY_MS, retryIf, onRetry }, () =>
          volumes.remove(name, signal, { check, remover, skipsTrash }),
        );
      } catch (error) {
        if (!isSwarmError(error, "NotFound")) throw error;
      }
      return {};
    },
  };
}

export function removeImagesHandler(remove: RemoveImages): JobHandler {
  return {
    async run({ job: { work }, signal }) {
      if (work?.$case === "removeImages") await remove(work.value.images, signal);
      return {};
    },
  };
}
