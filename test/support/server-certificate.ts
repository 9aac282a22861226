// Writes a certificate from a new CA, as an operator would supply it.

import { writeFile } from "node:fs/promises";
import { UserAuthority } from "../../manager/ca/user-authority.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { systemRandom } from "../../proto/base/random.ts";

/** The certificate is valid for localhost. Returns the CA's certificate. */
export async function writeServerCertificate(paths: Readonly<Record<"cert" | "key", string>>): Promise<string> {
  const authority = new UserAuthority({ clock: systemClock, random: systemRandom });
  const { caPem, certPem, keyPem } = await authority.issueServer(await authority.createRoot(), ["localhost"]);
  await writeFile(paths.cert, certPem);
  await writeFile(paths.key, keyPem, { mode: 0o600 });
  return caPem;
}
