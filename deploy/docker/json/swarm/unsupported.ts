// The reasons why some of Docker's swarm settings are not supported, shared by the CLI and the Engine API.

export const NO_CA =
  "managers sign certificates themselves; give them your own root with `tsswarm swarm ca --rotate --ca-cert FILE --ca-key FILE`";
