# Builds the static binaries tsswarm-shim, tsswarm-init, tsswarm-volume and tsswarm-supervisor, and the shared library
# tsswarm-network.so, in native/build.
# "sanitize" adds an ASan and UBSan shim. A cross build sets CC, and OUT to a directory below build.
CC = gcc
OUT = build
CFLAGS ?= -O2
WARN = -std=c11 -Wall -Wextra -Werror
SOURCES = $(wildcard common/*.c shim/*.c)
HEADERS = $(wildcard common/*.h shim/*.h)
OBJECTS = $(SOURCES:%.c=$(OUT)/obj/%.o)
SHIM = $(OUT)/tsswarm-shim
INIT = $(OUT)/tsswarm-init
VOLUME = $(OUT)/tsswarm-volume
SUPERVISOR = $(OUT)/tsswarm-supervisor
NETWORK = $(OUT)/tsswarm-network.so
# What the shim and the volume helper share to mount an image, resolve paths in it and confine programs.
COMMON = $(filter $(OUT)/obj/common/%,$(OBJECTS))

all: $(SHIM) $(INIT) $(VOLUME) $(SUPERVISOR) $(NETWORK) testroot

testroot:
	$(MAKE) -C testroot

$(SHIM): $(OBJECTS)
	$(CC) -static $(CFLAGS) -Wl,--gc-sections,-s -o $@ $^

$(INIT): init/init.c Makefile
	@mkdir -p $(OUT)
	$(CC) $(WARN) -static $(CFLAGS) -ffunction-sections -fdata-sections -Wl,--gc-sections,-s -o $@ init/init.c

$(VOLUME): $(wildcard volume/*.[ch]) $(COMMON) Makefile
	$(CC) $(WARN) -static $(CFLAGS) -ffunction-sections -fdata-sections -Wl,--gc-sections,-s -o $@ \
		$(wildcard volume/*.c) $(COMMON)

$(SUPERVISOR): $(wildcard supervisor/*.[ch]) Makefile
	@mkdir -p $(OUT)
	$(CC) $(WARN) -static $(CFLAGS) -ffunction-sections -fdata-sections -Wl,--gc-sections,-s -o $@ $(wildcard supervisor/*.c)

# Without the C library at link time, its symbols have no versions, and resolve in whichever glibc Node runs with.
$(NETWORK): $(wildcard network/thread/*.[ch]) Makefile
	@mkdir -p $(OUT)
	$(CC) $(WARN) $(CFLAGS) -shared -nostdlib -fPIC -fvisibility=hidden -fno-strict-aliasing -Wl,-z,now,-z,nodelete,-s \
		-o $@ $(wildcard network/thread/*.c)

$(OUT)/obj/%.o: %.c $(HEADERS) Makefile
	@mkdir -p $(@D)
	$(CC) $(WARN) $(CFLAGS) -ffunction-sections -fdata-sections -c -o $@ $<

sanitize: $(OUT)/tsswarm-shim-sanitize

$(OUT)/tsswarm-shim-sanitize: $(SOURCES) $(HEADERS)
	@mkdir -p $(OUT)
	$(CC) $(WARN) -Wno-format-truncation -g -O1 -fsanitize=address,undefined -fno-omit-frame-pointer -o $@ $(SOURCES)

format:
	clang-format -i $(SOURCES) $(HEADERS) init/*.c volume/*.c volume/*.h supervisor/*.[ch] network/thread/*.[ch] \
		testroot/*.c testroot/*.h

clean:
	rm -rf build

.PHONY: all testroot sanitize format clean
