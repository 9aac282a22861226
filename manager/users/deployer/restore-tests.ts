// A deployer's access to restore tests.

import type { RestoreTestRun } from "../../../proto/gen/restore-tests.ts";
import { denied, ownsStack, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { TestPlan } from "../../volumes/restore-tests/plan.ts";
import { checkTaskAccess } from "./changes.ts";
import { checkLimitSettings } from "./limits.ts";
import { type Review, stackOf } from "./review.ts";

/** A command starts a container like the service's, so the service must be one that the user could have started. */
export function checkTest(review: Review, { job, owner }: TestPlan): void {
  if (owner === undefined) return;
  const { spec } = owner.service;
  requireStack(review.user, stackOf(spec));
  checkTaskAccess(review, spec);
  checkLimitSettings(review, spec.task);
  review.finish(`test volume ${job.volume}`);
}

export function checkTestRun(user: NormalizedUser, run: RestoreTestRun | undefined): void {
  if (!ownsStack(user, run?.stack)) throw denied(user, "has no access to this test: that requires the admin role");
}
