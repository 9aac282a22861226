// The fields of a service spec in Docker's API, with the normalization that dockerd 28.5 applies when it stores one.

import {
  type Member,
  type Struct,
  boolean,
  enumeration,
  integer,
  number,
  omitEmpty,
  pointer,
  string,
  stringLists,
  stringMap,
  strings,
  struct,
  structs,
} from "./go-struct.ts";

const TEXT = omitEmpty(string);
const FLAG = omitEmpty(boolean);
const COUNT = omitEmpty(integer);
const LIST = omitEmpty(strings);
const MAP = omitEmpty(stringMap);

const block = (members: Struct): Member => pointer(struct(members));

const DRIVER = block({ Name: TEXT, Options: MAP });

const BIND_FLAGS = {
  NonRecursive: FLAG,
  CreateMountpoint: FLAG,
  ReadOnlyNonRecursive: FLAG,
  ReadOnlyForceRecursive: FLAG,
};
const BIND_OPTIONS = struct({ Propagation: enumeration("rprivate"), ...BIND_FLAGS });

const MOUNT: Struct = {
  Type: enumeration("bind"),
  Source: TEXT,
  Target: TEXT,
  ReadOnly: FLAG,
  // Options that set nothing are dropped.
  BindOptions: (mount, key, options) =>
    omitEmpty(struct({ Propagation: TEXT, ...BIND_FLAGS }))(mount, key, options) && BIND_OPTIONS(mount, key, options),
  VolumeOptions: block({ NoCopy: FLAG, Labels: MAP, Subpath: TEXT, DriverConfig: DRIVER }),
  // dockerd has image mounts only for containers.
  ImageOptions: block({ Subpath: TEXT }),
  TmpfsOptions: block({
    SizeBytes: COUNT,
    Mode: COUNT,
    Options: omitEmpty(stringLists),
  }),
};

const PRIVILEGES: Struct = {
  CredentialSpec: pointer(struct({ Config: string, File: string, Registry: string }), null),
  SELinuxContext: pointer(struct({ Disable: boolean, User: string, Role: string, Type: string, Level: string }), null),
  Seccomp: block({ Mode: enumeration("default"), Profile: TEXT }),
  AppArmor: block({ Mode: enumeration("default") }),
  NoNewPrivileges: boolean,
};

const FILE = block({ Name: string, UID: string, GID: string, Mode: integer });

const CONTAINER: Struct = {
  Image: TEXT,
  Labels: MAP,
  Command: LIST,
  Args: LIST,
  Hostname: TEXT,
  Env: LIST,
  Dir: TEXT,
  User: TEXT,
  Groups: LIST,
  Privileges: block(PRIVILEGES),
  Init: pointer(boolean),
  StopSignal: TEXT,
  TTY: FLAG,
  OpenStdin: FLAG,
  ReadOnly: FLAG,
  Mounts: structs(MOUNT),
  StopGracePeriod: pointer(integer),
  Healthcheck: block({
    Test: LIST,
    Interval: COUNT,
    Timeout: COUNT,
    StartPeriod: COUNT,
    StartInterval: COUNT,
    Retries: COUNT,
  }),
  Hosts: LIST,
  DNSConfig: block({ Nameservers: LIST, Search: LIST, Options: LIST }),
  Secrets: structs({ File: FILE, SecretID: string, SecretName: string }),
  Configs: structs({ File: FILE, Runtime: block({}), ConfigID: string, ConfigName: string }),
  Isolation: enumeration("default"),
  Sysctls: MAP,
  CapabilityAdd: LIST,
  CapabilityDrop: LIST,
  Ulimits: structs({ Name: string, Hard: integer, Soft: integer }),
  OomScoreAdj: COUNT,
};

const GENERIC_RESOURCES = structs({
  NamedResourceSpec: block({ Kind: TEXT, Value: TEXT }),
  DiscreteResourceSpec: block({ Kind: TEXT, Value: COUNT }),
});

export const TASK_STRUCT: Struct = {
  ContainerSpec: block(CONTAINER),
  Resources: block({
    Limits: block({ NanoCPUs: COUNT, MemoryBytes: COUNT, Pids: COUNT }),
    Reservations: block({ NanoCPUs: COUNT, MemoryBytes: COUNT, GenericResources: GENERIC_RESOURCES }),
  }),
  RestartPolicy: block({
    Condition: enumeration("any"),
    Delay: pointer(integer),
    MaxAttempts: integer,
    Window: pointer(integer),
  }),
  Placement: block({
    Constraints: LIST,
    Preferences: structs({ Spread: block({ SpreadDescriptor: string }) }),
    MaxReplicas: COUNT,
    Platforms: structs({ Architecture: TEXT, OS: TEXT }),
  }),
  Networks: structs({ Target: TEXT, Aliases: LIST, DriverOpts: MAP }),
  LogDriver: DRIVER,
  ForceUpdate: integer,
};

const UPDATE_CONFIG = block({
  Parallelism: integer,
  Delay: COUNT,
  FailureAction: enumeration("pause"),
  Monitor: COUNT,
  MaxFailureRatio: number,
  Order: enumeration("stop-first"),
});

export const SERVICE_STRUCT: Struct = {
  Name: TEXT,
  Labels: stringMap,
  TaskTemplate: struct(TASK_STRUCT),
  Mode: struct({
    Replicated: block({ Replicas: pointer(integer) }),
    Global: block({}),
    ReplicatedJob: block({ MaxConcurrent: pointer(integer), TotalCompletions: pointer(integer) }),
    GlobalJob: block({}),
  }),
  UpdateConfig: UPDATE_CONFIG,
  RollbackConfig: UPDATE_CONFIG,
  EndpointSpec: block({
    Mode: enumeration("vip"),
    Ports: structs({
      Name: TEXT,
      Protocol: enumeration("tcp"),
      TargetPort: COUNT,
      PublishedPort: COUNT,
      PublishMode: enumeration("ingress"),
    }),
  }),
};
