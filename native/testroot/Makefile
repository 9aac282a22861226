# Builds ../build/httpd, the demo's static HTTP server.
CC = gcc
CFLAGS ?= -O2
WARN = -std=c11 -Wall -Wextra -Werror
HTTPD = httpd.c pages.c request.c

all: ../build/httpd

../build/httpd: $(HTTPD) pages.h request.h Makefile
	@mkdir -p ../build
	$(CC) $(WARN) $(CFLAGS) -ffunction-sections -fdata-sections -static -Wl,--gc-sections,-s -o $@ $(HTTPD)

# A dynamically linked build with ASan and UBSan, for tests on the host.
sanitize: ../build/httpd-sanitize

../build/httpd-sanitize: $(HTTPD) pages.h request.h Makefile
	@mkdir -p ../build
	$(CC) $(WARN) -g -O1 -fsanitize=address,undefined -fno-omit-frame-pointer -o $@ $(HTTPD)

.PHONY: all sanitize
