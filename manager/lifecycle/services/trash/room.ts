// Limits what removed stacks, secrets and configs add to the managers' state. A removal is never rejected and nothing is
// evicted, so the limits apply to what could be removed next.

import { sum } from "../../../../proto/base/arrays.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import type { TrashedObject } from "../../../../proto/gen/trashed-stacks.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

const BYTES_MAX = { deployer: 32 * 1_048_576, cluster: 128 * 1_048_576 };
/** The memory that a record takes besides its data. */
const RECORD_BYTES = 512;
/** This keeps one deployer far below the number of items that the trash can hold. */
const SET_BYTES = 8_192;

/** Throws ResourceExhausted. `stack` is empty for a secret or config without one, and `user` is set for a deployer. */
export function checkRoomForCopies(
  view: ReadTx,
  { stack, user }: { readonly stack: string | undefined; readonly user: NormalizedUser | undefined },
): void {
  if (stack === undefined) return;
  const rejected = stack === "" ? "no secret or config can be stored" : `nothing can be added to stack ${stack}`;
  const check = (copies: readonly TrashedObject[], max: number, whose: string): void => {
    const bytes =
      sum(copies.map(({ data }) => data.length + RECORD_BYTES)) +
      new Set(copies.map(({ setId }) => setId)).size * SET_BYTES;
    if (bytes > max)
      throw exhausted(
        `${rejected}, because ${whose} removed stacks, secrets and configs take ${printBytes(bytes)} in the trash, and the limit is ${printBytes(max)}: ` +
          'wait until some expire, or have an admin run "tsswarm trash purge". A stack that is created with --expires skips the trash',
      );
  };
  const all = view.trashedObjects.all();
  const own = all.filter((copy) => user !== undefined && ownsStack(user, copy.stack));
  check(own, BYTES_MAX.deployer, "the user's");
  check(all, BYTES_MAX.cluster, "the cluster's");
}
