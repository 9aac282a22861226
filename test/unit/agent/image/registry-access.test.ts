// Tests how a node fetches blobs of previously pulled images again, using its current credentials.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Origin } from "../../../../agent/image/content.ts";
import { registryOrigin } from "../../../../agent/image/transfer/registry-access.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";

const { signal } = new AbortController();
const BLOB = { digest: `sha256:${"ab".repeat(32)}`, mediaType: "", sizeBytes: 2 };

/** Accepts only the current password. */
function privateRegistry(login: RegistryLogin | undefined): Origin {
  const check = (): void => {
    if (login?.password !== "today") throw new SwarmError("PermissionDenied", "pull access denied");
  };
  return {
    name: "reg.example",
    repository: "reg.example/web",
    manifest: () => Promise.try(check).then(() => ({ mediaType: "", bytes: Buffer.from("{}") })),
    // eslint-disable-next-line @typescript-eslint/require-await -- all of it is at hand
    blob: async function* () {
      check();
      yield Buffer.from("ok");
    },
  };
}

test("fetches again from a private registry with the current credentials", async () => {
  const logins: RegistryLogin[] = [];
  const origin = registryOrigin({
    registries: { resolve: () => assert.fail("no tag is asked for"), origin: (_, login) => privateRegistry(login) },
    reference: parseImageReference("reg.example/web"),
    loginsFor: (registry) => Promise.resolve(registry === "reg.example" ? logins : []),
  });
  assert.deepEqual([origin.name, origin.repository], ["reg.example", "reg.example/web"]);
  await assert.rejects(origin.manifest(BLOB.digest, signal), /pull access denied/);
  for (const password of ["old", "today"])
    logins.push(RegistryLogin.create({ registry: "reg.example", username: "me", password }));
  assert.equal((await origin.manifest(BLOB.digest, signal)).bytes.length, 2);
  const pieces: Uint8Array[] = [];
  for await (const piece of origin.blob(BLOB, { from: 0 }, signal)) pieces.push(piece);
  assert.equal(Buffer.concat(pieces).toString(), "ok");
});

test("an outdated password does not block a public image, and is mentioned when it is the cause", async () => {
  const asked: (string | undefined)[] = [];
  let isPublic = true;
  const origin = registryOrigin({
    registries: {
      resolve: () => assert.fail("no tag is asked for"),
      origin: (_, login) => ({
        ...privateRegistry(login),
        manifest: () => {
          asked.push(login?.password);
          if (login !== undefined) return Promise.reject(new SwarmError("PermissionDenied", "incorrect password"));
          if (isPublic) return Promise.resolve({ mediaType: "", bytes: Buffer.from("{}") });
          return Promise.reject(new SwarmError("PermissionDenied", "pull access denied"));
        },
      }),
    },
    reference: parseImageReference("reg.example/web"),
    loginsFor: () => Promise.resolve([RegistryLogin.create({ username: "me", password: "old" })]),
  });
  assert.equal((await origin.manifest(BLOB.digest, signal)).bytes.length, 2);
  assert.deepEqual(asked, ["old", undefined]);
  isPublic = false;
  await assert.rejects(origin.manifest(BLOB.digest, signal), /incorrect password/);
});
