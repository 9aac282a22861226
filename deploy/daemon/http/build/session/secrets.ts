// Fetches secrets, SSH agents and registry credentials from the client when a step needs them.

import type { BuildRequest } from "../../../../../agent/index.ts";
import { SESSION } from "../../../../../proto/buildkit/methods.ts";
import { GrpcError, STATUS } from "../../../../../proto/buildkit/error.ts";
import { RegistryLogin } from "../../../../../proto/gen/specs.ts";
import type { Session } from "./sessions.ts";
import { tunnel } from "./tunnel.ts";

export function clientSecrets({ client }: Session): Required<Pick<BuildRequest, "secret" | "ssh" | "login">> {
  return {
    secret: async (name, signal) => (await ifProvided(client.unary(SESSION.secret, { name }, { signal })))?.data,
    async ssh(name, signal) {
      // buildx has no specific status code for an agent that it was not given.
      const found = await ifProvided(client.unary(SESSION.checkAgent, { name }, { signal }), STATUS.unknown);
      if (found === undefined) return undefined;
      return async (connection, until) => {
        using call = client.open(SESSION.forwardAgent, { signal: until, metadata: { "buildkit.ssh.id": [name] } });
        await tunnel(connection, call, () => call.end());
      };
    },
    async login(registry, signal) {
      const name = registry === "docker.io" ? "registry-1.docker.io" : registry;
      const found = await ifProvided(client.unary(SESSION.credentials, { name }, { signal }));
      if (found === undefined || found.secret === "") return undefined;
      const { username, secret } = found;
      return RegistryLogin.create(
        username === "" ? { registry, identityToken: secret } : { registry, username, password: secret },
      );
    },
  };
}

/** Returns undefined if the client does not provide the value. */
async function ifProvided<T>(answer: Promise<T>, ...alsoNone: number[]): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    const none = [STATUS.notFound, STATUS.unimplemented, ...alsoNone];
    if (error instanceof GrpcError && none.includes(error.status)) return undefined;
    throw error;
  }
}
