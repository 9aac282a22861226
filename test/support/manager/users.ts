// Creates users with real credentials, through a manager's cluster API or a client of it.

import { generateKeyPairSync } from "node:crypto";
import type { ContextFile } from "../../../deploy/client/contexts/file.ts";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { type CreateUserRequest, type IssuedCredential, UserRole, UserSpec } from "../../../proto/gen/users.ts";
import { type NormalizedUser, normalizeUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";

export interface TestUser {
  readonly user: NormalizedUser;
  readonly keyHash: string;
  /** For calling handlers in process as this user. */
  readonly context: CallContext;
  readonly identity: TlsIdentity;
  /** What `user create` prints. */
  readonly file: ContextFile;
}

export type UserSetup = Omit<NonNullable<Parameters<typeof UserSpec.create>[0]>, "role"> & {
  readonly name: string;
  readonly role: "viewer" | "deployer" | "admin";
  readonly lifetimeMs?: number;
};

const LOCAL: CallContext = { caller: { kind: "local" }, signal: new AbortController().signal };
const ROLES = { viewer: UserRole.VIEWER, deployer: UserRole.DEPLOYER, admin: UserRole.ADMIN };

export function newUserKey(): { readonly publicKey: Buffer; readonly privateKey: string } {
  return generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "der" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

/** With a ManagerGroup: `await group.settle(createTestUser(group.leader().control, { name: "ann", role: "admin" }))`. */
export async function createTestUser(
  control: { createUser(request: CreateUserRequest, options: { signal: AbortSignal }): Promise<IssuedCredential> },
  { lifetimeMs = 0, role, ...rest }: UserSetup,
): Promise<TestUser> {
  const { privateKey, publicKey } = newUserKey();
  const spec = UserSpec.create({ ...rest, role: ROLES[role] });
  return testUser(
    await control.createUser({ spec, credential: { publicKey, lifetimeMs }, hasSafeguards: true }, LOCAL),
    privateKey,
  );
}

export async function rotateTestUser(
  control: Pick<ClusterControl, "rotateUser">,
  request: { readonly ref: string; readonly graceMs?: number; readonly lifetimeMs?: number },
  context: CallContext = LOCAL,
): Promise<TestUser> {
  const { graceMs = 0, lifetimeMs = 0, ref } = request;
  const { privateKey, publicKey } = newUserKey();
  return testUser(
    await control.rotateUser({ ref, graceMs, credential: { publicKey, lifetimeMs } }, context),
    privateKey,
  );
}

function testUser({ caPem, certPem, endpoints, user: issued }: IssuedCredential, keyPem: string): TestUser {
  if (issued === undefined) throw new Error("the response has no user");
  const user = normalizeUser(issued);
  const keyHash = user.credentials[0]?.keyHash ?? "";
  return {
    user,
    keyHash,
    context: { ...LOCAL, caller: { kind: "user", name: user.spec.name, keyHash, addr: "192.0.2.1:50000" } },
    identity: { caPem, certPem, keyPem },
    file: {
      version: 1,
      endpoints: endpoints.map((endpoint) => `tcp://${endpoint}`),
      tls: { ca: caPem, cert: certPem, key: keyPem },
    },
  };
}
