// A RabbitMQ image with the management plugin, made of Debian's packages. Its paths, user and start-up follow the official image.

import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { accountFiles, file, programFiles, unpackedDir } from "./debian-image.ts";

const HOME = "/var/lib/rabbitmq";

const ENTRYPOINT = `#!/bin/sh
set -e
find ${HOME} ! -user rabbitmq -exec chown rabbitmq {} +
exec su -p rabbitmq -c "exec $*"
`;

/** The Dockerfile instructions for `tsswarm import`. */
export const IMAGE_CHANGES: readonly string[] = [
  `ENV PATH=/usr/lib/rabbitmq/bin:/usr/lib/erlang/bin:/bin HOME=${HOME} LANG=C.UTF-8 ERL_FLAGS=+fnu RABBITMQ_LOGS=-`,
  'ENTRYPOINT ["/bin/entrypoint"]',
  'CMD ["rabbitmq-server"]',
  `VOLUME ${HOME}`,
];

/** The image's files as a tar archive. */
export function rabbitmqArchive(): Buffer {
  return writeTar([
    ...programFiles(unpackedDir("rabbitmq"), ["usr/lib/erlang", "usr/lib/rabbitmq"]),
    ...accountFiles({ user: "rabbitmq", home: HOME }),
    { path: HOME.slice(1), type: "5" },
    { path: "var/log/rabbitmq", type: "5", mode: 0o1777 },
    file("etc/rabbitmq/enabled_plugins", "[rabbitmq_management].\n"),
    file("bin/entrypoint", ENTRYPOINT),
  ]);
}
