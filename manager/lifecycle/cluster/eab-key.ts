// Stores ACME's external account binding (EAB) key. It is a secret and the cluster's spec is not, so it is kept apart.

import { invalid } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { Issuer, Issuer_Kind } from "../../../proto/gen/certificates.ts";
import type { AcmeConfig } from "../../../proto/gen/route-specs.ts";
import { checkEabKey } from "../../../proto/model/routes/acme.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { issuerOf } from "../../mechanisms/routing/certificates/origin.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** Keeps, replaces or removes the EAB key to match the new settings. Throws InvalidArgument. */
export function storeEabKey(
  tx: WriteTx,
  { after, before }: Readonly<Record<"before" | "after", AcmeConfig | undefined>>,
  key: string | undefined,
): void {
  const keyId = after?.eabKeyId ?? "";
  if (key === undefined && keyId === (before?.eabKeyId ?? "")) return;
  if ((key === undefined) !== (keyId === ""))
    throw invalid("external account binding needs both --acme-eab-kid and --acme-eab-key-file");
  const stored = issuerOf(tx, Issuer_Kind.BINDING);
  if (stored?.key === key) return;
  if (stored !== undefined) tx.issuers.remove(stored.id);
  if (key === undefined) return;
  checkEabKey(key);
  // A new ID makes failed orders start again.
  const id = sha256Hex(Buffer.from(`${stored?.id ?? ""} ${tx.version} ${tx.atMs}`)).slice(0, 25);
  tx.issuers.create(withMeta(Issuer.create({ id, kind: Issuer_Kind.BINDING, key })));
}
