// Lists the images that a stack runs, for a promotion. Its errors also reach deployers who may see nothing else of it.

import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { StackImagesRequest, StackImagesResponse } from "../../../../proto/gen/promotion.ts";
import { stackImageOf } from "../../../../proto/model/service/promotion.ts";
import { runningOf } from "../../../../proto/model/service/releases.ts";
import { Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { isChanging } from "../project/record.ts";
import { releasesOf } from "./history.ts";

export function stackImages(view: ReadTx, { stack }: StackImagesRequest): StackImagesResponse {
  const running = runningOf(releasesOf(view, stack));
  if (isChanging(view, stack) || running?.outcome === Outcome.DEPLOYING)
    throw preconditionError(
      `stack ${stack} is being changed, so its images are not settled: wait until that has ended`,
    );
  const specs = deployedServices(view).flatMap(({ spec }) => (belongsTo(spec, stack) ? [spec] : []));
  if (running === undefined || specs.length === 0) throw notFound(`stack ${stack} is not deployed`);
  if (running.outcome !== Outcome.COMPLETE)
    throw preconditionError(`release ${running.number} of stack ${stack} failed: deploy or roll back that stack first`);
  const { commit = "", isDirty = false, message = "" } = running.note ?? {};
  return { release: running.number, commit, isDirty, message, images: specs.map((spec) => stackImageOf(spec, stack)) };
}
