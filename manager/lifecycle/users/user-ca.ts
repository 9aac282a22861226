// Replaces the user CA, whose key lets its holder pose as a manager to users. Every user then needs a new credential.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { RotateUserCaResponse } from "../../../proto/gen/ca-rotation.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { type CredentialDeps, signerOf } from "./credentials.ts";

export async function rotateUserCa(deps: CredentialDeps, { caller }: CallContext): Promise<RotateUserCaResponse> {
  if (caller.kind === "user")
    throw preconditionError("replacing the user CA would lock you out: run the command as root on a manager");
  const root = await signerOf(deps).createRoot();
  const users = await deps.store.update((tx) => {
    for (const { id } of tx.userCas.all()) {
      tx.userCas.remove(id);
      tx.userCas.create(withMeta({ ...root, id: newId(deps.random), meta: undefined }));
    }
    return tx.users.all().filter(({ credentials }) => credentials.length > 0);
  });
  // The new CA already rejects these credentials. Expiring them ends their connections, and shows in `user ls`.
  for (const { id } of users)
    await deps.store.update((tx) => {
      const user = tx.users.get(id);
      if (user === undefined) return;
      const expired = user.credentials.slice(0, 1).map((each) => ({ ...each, expiresAtMs: Math.floor(tx.atMs) }));
      tx.users.update({ ...user, credentials: expired });
    });
  return { userNames: users.map(({ spec }) => spec.name).sort() };
}
