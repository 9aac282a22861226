// The warnings about Compose files, `up` and `migrate`.

import type { WarningTable } from "./table.ts";

export const COMPOSE: WarningTable = {
  harmless: {
    "port-address-ignored": "The address is not applied, so a deploy rejects it unless it means all addresses.",
    "compose-hint-ignored": "The setting is a hint, is for another platform, or describes what happens anyway.",
    "unused-declaration": "No service uses what is declared, so no data depends on it.",
    "dependency-ignored": "It only orders starts, and a dependency that waits for health or completion is rejected.",
    "other-file-ignored": "The directory's files have the same precedence as in Compose.",
    "plan-skips-build": "A plan changes nothing, and says which part it cannot show.",
    "project-files": "Sockets and devices hold no data, and permissions stay as they are locally.",
    "variable-unused": "The variable is stored as asked, for files that use it later.",
    "variables-not-restored": "The user asked for the values of the release, which the services get.",
    "orphans-kept": "Keeping the services is the safe outcome.",
    "kept-without-source": "The user deploys without the source, so the service keeps what was last deployed.",
    "not-promoted": "The service stays as it is. One that is built, or has no image, needs consent or is rejected.",
    "promoted-images-kept": "Keeping the tested images is the safe outcome.",
    "migrate-route": "Routes are only proposed, and one that would drop a protection is left out.",
  },
  limit: {
    "loopback-port": "A loopback address exists only on its own host.",
    "health-check-own-name": "The task never becomes healthy, so the deploy fails.",
    "relative-bind":
      "A node cannot see the client's files, and rejects the task if it lacks a path that should have any.",
    "migrate-ports": "Forwarding ports between two orchestrators can fail, and the services run either way.",
  },
  requested: {
    "migrate-firewall": "The move needs --ignore firewall if the rule can block traffic.",
    "setting-dropped": "The deploy is rejected unless `--ignore` names the setting.",
    "local-edits-not-sent": "`up` is rejected unless `--keep` names the path, or did so earlier.",
    "read-as-written": "The value is used exactly as the file's format defines it.",
    "path-on-node": "An absolute path means the node's own directory.",
    "bridge-network": "The file asks for a bridge, which is local to a node.",
    "migrate-difference": "The migration's plan lists it, and Docker's services and data are kept for the way back.",
    "migrate-return": "The user asked to return to Docker's stack, and tsswarm's copies of the data are kept.",
  },
};
