// Creates users and rotates their credentials. The private key is generated here and is never sent to the managers.

import { generateKeyPairSync } from "node:crypto";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { CredentialRequest, IssuedCredential, User } from "../../../../proto/gen/users.ts";
import type { ContextFile } from "../../contexts/file.ts";
import { type OnProgress, type OperationClient, reportLabeled, reportWarnings } from "../../operation.ts";
import { type Consent, planUser } from "./safeguards.ts";
import { type UserChange, emptySpec } from "./spec.ts";

export interface Credential {
  /** Holds the only copy of the private key. */
  readonly file: ContextFile;
  readonly user: User | undefined;
}

interface NewUser extends Consent {
  readonly name: string;
  readonly change: UserChange;
  /** Of the credential, or 0 for the default. Without it, the user gets no credential. */
  readonly lifetimeMs?: number | undefined;
}

export async function createUser(
  client: OperationClient,
  { name, change, confirm, lifetimeMs }: NewUser,
  onProgress: OnProgress,
): Promise<Credential | undefined> {
  const { question, spec, warnings } = await planUser(client, emptySpec(name), change);
  if (question !== undefined) await confirm(question);
  reportLabeled(onProgress, warnings);
  const control = await client.control();
  const create = (credential?: CredentialRequest): Promise<IssuedCredential> =>
    control.createUser({ spec, credential, hasSafeguards: true }, { signal: client.signal });
  if (lifetimeMs === undefined) return create().then(() => undefined);
  return issue(name, onProgress, (publicKey) => create({ publicKey, lifetimeMs }));
}

export async function rotateUser(
  client: OperationClient,
  { ref, lifetimeMs, graceMs }: { readonly ref: string; readonly lifetimeMs: number; readonly graceMs: number },
  onProgress: OnProgress,
): Promise<Credential> {
  const control = await client.control();
  return issue(ref, onProgress, (publicKey) =>
    control.rotateUser({ ref, credential: { publicKey, lifetimeMs }, graceMs }, { signal: client.signal }),
  );
}

export function rotateHint(ref: string): string {
  return `\`tsswarm user rotate ${ref}\` prints a new context file`;
}

async function issue(
  ref: string,
  onProgress: OnProgress,
  request: (publicKey: Uint8Array) => Promise<IssuedCredential>,
): Promise<Credential> {
  const { privateKey, publicKey } = newKeyPair();
  const issued = await request(publicKey).catch((error: unknown) => {
    if (isSwarmError(error, "Unavailable", "DeadlineExceeded", "Cancelled"))
      reportWarnings(onProgress, [
        asWarning(
          "outcome-unknown",
          `The change may have been stored. If \`tsswarm user ls\` lists ${ref}, ${rotateHint(ref)}.`,
        ),
      ]);
    throw error;
  });
  return { file: contextFileOf(issued, privateKey), user: issued.user };
}

export function newKeyPair(): { readonly privateKey: string; readonly publicKey: Uint8Array } {
  return generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "der" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

export function contextFileOf({ caPem, certPem, endpoints }: Omit<IssuedCredential, "user">, key: string): ContextFile {
  return {
    version: 1,
    endpoints: endpoints.map((endpoint) => `tcp://${endpoint}`),
    tls: { ca: caPem, cert: certPem, key },
  };
}
