// What a client keeps to itself until a step needs it: secrets, SSH agents, logins to registries.

import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { BuildRequest } from "../../../../agent/index.ts";
import type { ClientCall } from "../../../../proto/buildkit/client.ts";
import { SESSION } from "../../../../proto/buildkit/methods.ts";
import { GrpcError, STATUS } from "../../../../proto/buildkit/status.ts";
import type { Chunk } from "../../../../proto/gen/buildkit.ts";
import { RegistryLogin } from "../../../../proto/gen/specs.ts";
import type { Session } from "./sessions.ts";

export function clientSecrets({ client }: Session): Required<Pick<BuildRequest, "secret" | "ssh" | "login">> {
  return {
    secret: async (name, signal) => (await offered(client.unary(SESSION.secret, { name }, { signal })))?.data,
    async ssh(name, signal) {
      // buildx has no status of its own for an agent that it was not given.
      const found = await offered(client.unary(SESSION.checkAgent, { name }, { signal }), STATUS.unknown);
      if (found === undefined) return undefined;
      return async (connection, until) => {
        using call = client.open(SESSION.forwardAgent, { signal: until, metadata: { "buildkit.ssh.id": [name] } });
        await forward(connection, call);
      };
    },
    async login(registry, signal) {
      const name = registry === "docker.io" ? "registry-1.docker.io" : registry;
      const found = await offered(client.unary(SESSION.credentials, { name }, { signal }));
      if (found === undefined || found.secret === "") return undefined;
      const { username, secret } = found;
      return RegistryLogin.create(
        username === "" ? { registry, identityToken: secret } : { registry, username, password: secret },
      );
    },
  };
}

/** Undefined where the client has none. */
async function offered<T>(answer: Promise<T>, ...alsoNone: number[]): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    const none = [STATUS.notFound, STATUS.unimplemented, ...alsoNone];
    if (error instanceof GrpcError && none.includes(error.status)) return undefined;
    throw error;
  }
}

async function forward(connection: Duplex, call: ClientCall<Chunk, Chunk>): Promise<void> {
  async function ask(): Promise<void> {
    for await (const data of connection.iterator({ destroyOnReturn: false })) await call.send({ data: data as Buffer });
    call.end();
  }
  async function* answers(): AsyncGenerator<Uint8Array> {
    for await (const { data } of call) yield data;
  }
  // The program in the step learns of a failure by its connection, which closes.
  await Promise.all([ask(), pipeline(answers(), connection)]).catch(() => connection.destroy());
}
