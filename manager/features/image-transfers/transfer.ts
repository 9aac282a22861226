// Sends an image to a node on the leader's own behalf.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { ImageOpen } from "../../../proto/gen/streams.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { type SendImageDeps, sendImageToNode } from "./send-image.ts";
import type { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";

export interface TransferDeps extends Pick<SendImageDeps, "store" | "streams"> {
  readonly sources: ImageSources;
  readonly clock: Clock;
}

/** How long a new leader waits for all nodes to report their images. */
export const REPORTS_MS = 15_000;
const POLL_MS = 50;
const COPY_MS_MAX = 30 * 60_000;

export function haveAllReported({ sources, store }: Pick<TransferDeps, "sources" | "store">): boolean {
  return [...store.view().nodes.all()].every(
    ({ id, status }) => status.state === NodeStatus_State.DOWN || sources.takesPart(id),
  );
}

export async function awaitReports(
  deps: TransferDeps,
  signal: AbortSignal,
  isEnough: () => boolean = () => haveAllReported(deps),
): Promise<void> {
  for (let leftMs = REPORTS_MS; leftMs > 0 && !isEnough(); leftMs -= POLL_MS) await deps.clock.sleep(POLL_MS, signal);
}

/** Returns why it failed, or "". */
export async function transferImage(
  { clock, sources, store, streams }: TransferDeps,
  transfer: { readonly image: ImageOpen; readonly node: NormalizedNode },
  signal: AbortSignal,
): Promise<string> {
  try {
    return await withDeadline({ clock, ms: COPY_MS_MAX, what: "copying the image", parent: signal }, async (until) => {
      let error = "";
      for await (const message of sendImageToNode({ store, streams, imageRights: sources }, transfer, until))
        error = message.error;
      return error;
    });
  } catch (failure) {
    signal.throwIfAborted();
    if (!isSwarmError(failure)) throw failure;
    return errorText(failure);
  }
}
