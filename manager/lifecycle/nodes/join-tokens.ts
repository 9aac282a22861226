// Creates, lists and revokes stored join tokens. manager/mechanisms/ca/admission.ts uses them.

import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted, notFound } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { Random } from "../../../proto/base/random.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { RemoveResponse } from "../../../proto/gen/control.ts";
import {
  type CreateJoinTokenRequest,
  type CreateJoinTokenResponse,
  JoinToken,
  type ListJoinTokensResponse,
} from "../../../proto/gen/join-tokens.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { newJoinToken } from "../../../proto/model/join-token.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { USES_MAX, joinTokenState, revoked } from "../../../proto/model/stored-join-token.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { theCluster } from "../../persistence/store/lookups.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { checkEnum, checkNumber, fieldError } from "../../mechanisms/validation/fields.ts";
import { checkLabels } from "../../mechanisms/validation/names.ts";

export interface JoinTokenDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

const TOKENS_MAX = 100;
const LIFETIME_MIN_MS = 1_000;
const LIFETIME_MAX_MS = 365 * 86_400_000;
/** Keeps the list of all tokens within one message. */
const LABEL_BYTES_MAX = 4_096;

/** Throws InvalidArgument, or ResourceExhausted if the cluster has the maximum number of active tokens. */
export function createJoinToken(
  { random, store }: JoinTokenDeps,
  request: CreateJoinTokenRequest,
  context: CallContext,
): Promise<CreateJoinTokenResponse> {
  return store.update((tx) => {
    validate(request);
    freeOnePlace(tx);
    const { labels, lifetimeMs, role, usesMax } = request;
    const token = newJoinToken(theCluster(tx).rootCa.caDigest, random);
    const fields = { id: newId(random), hash: sha256Hex(token), expiresAtMs: tx.atMs + lifetimeMs };
    const stored = withMeta(JoinToken.create({ ...fields, labels, role, usesMax }));
    tx.joinTokens.create(stored);
    return { token, stored: redactFor(context, "joinToken", stored) };
  });
}

export function listJoinTokens({ clock, store }: JoinTokenDeps, context: CallContext): ListJoinTokensResponse {
  const all = store.view().joinTokens.all();
  const sorted = all.toSorted((a, b) => a.meta.createdAtMs - b.meta.createdAtMs);
  return { tokens: sorted.map((each) => redactFor(context, "joinToken", each)), nowMs: clock.now() };
}

/** The token stays stored, so that a join with it gets the reason. */
export function revokeJoinToken({ store }: JoinTokenDeps, ref: string): Promise<RemoveResponse> {
  return store.update(({ joinTokens }) => {
    const byText = joinTokens.byHash(sha256Hex(ref));
    // The error of `resolve` quotes the ref, which here is a secret token.
    if (ref.includes("SWMTKN-") && byText.length === 0)
      throw notFound("join token not found: to replace a permanent token, run `tsswarm swarm join-token --rotate`");
    const token = resolve(ref, {
      noun: "join token",
      byId: (id) => joinTokens.get(id),
      byName: () => byText,
      all: () => joinTokens.all(),
    });
    joinTokens.update(revoked(token, "an administrator"));
    return { id: token.id };
  });
}

function validate({ labels, lifetimeMs, role, usesMax }: CreateJoinTokenRequest): void {
  checkEnum({ path: "role", value: role }, NodeRole);
  checkNumber({ path: "uses", value: usesMax }, { min: 0, max: USES_MAX });
  if (!Number.isSafeInteger(lifetimeMs) || lifetimeMs < LIFETIME_MIN_MS || lifetimeMs > LIFETIME_MAX_MS)
    throw fieldError("expires", `invalid lifetime ${printDuration(lifetimeMs)}: it must be from 1 second to 365 days`);
  checkLabels({ path: "labels", value: labels });
  if (Buffer.byteLength(Object.entries(labels).flat().join("")) > LABEL_BYTES_MAX)
    throw fieldError("labels", `the labels of a join token must not exceed ${LABEL_BYTES_MAX} bytes in total`);
}

/** At the limit, removes the inactive token that has been unchanged the longest. */
function freeOnePlace({ atMs, joinTokens }: WriteTx): void {
  if (joinTokens.count() < TOKENS_MAX) return;
  const inactive = joinTokens.all().filter((each) => joinTokenState(each, atMs) !== "active");
  const [oldest] = inactive.toSorted((a, b) => a.meta.updatedAtMs - b.meta.updatedAtMs);
  if (oldest === undefined)
    throw exhausted(
      `the cluster already has ${TOKENS_MAX} active join tokens; revoke one with \`tsswarm swarm token revoke\``,
    );
  joinTokens.remove(oldest.id);
}
