// Predicts a node's failure when the page requests it.

import { impactSubject, outcomeName } from "../../../../client/describe/whatif.ts";
import type { Status } from "../../../api/common.ts";
import type { NodeFailure } from "../../../api/nodes.ts";
import type { StreamContext } from "../../handlers.ts";

const IMPACTS_MAX = 200;
const STATUSES: Readonly<Record<ReturnType<typeof outcomeName>, Status>> = {
  lost: { tone: "error", label: "Lost" },
  degraded: { tone: "warning", label: "Degraded" },
  recovers: { tone: "ok", label: "Recovers" },
};

export async function* nodeFailure(
  { client, signal }: { readonly client: Pick<StreamContext["client"], "control">; readonly signal: AbortSignal },
  { id = "" }: { readonly id?: string },
): AsyncIterable<NodeFailure> {
  const control = await client.control();
  const { scenarios } = await control.whatIf({ down: [id], each: false }, { signal });
  const all = scenarios.flatMap(({ impacts }) => impacts);
  yield {
    impacts: all.slice(0, IMPACTS_MAX).map((impact) => ({
      status: STATUSES[outcomeName(impact)],
      subject: impactSubject(impact),
      detail: impact.detail,
      remedy: impact.remedy,
    })),
    omitted: Math.max(0, all.length - IMPACTS_MAX),
  };
}
