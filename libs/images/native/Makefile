# Builds build/enxame-unpack, the program that writes layers to disk. `make sanitized` builds the one the tests of
# hostile archives use when it is there.
CC ?= cc
FLAGS = -O2 -Wall -Wextra -Werror -D_FORTIFY_SOURCE=3 -fstack-protector-strong
# Packages have ISA-L beside the program.
LIBRARIES = -lisal -l:libzstd.a -pthread -Wl,-rpath,'$$ORIGIN'
SOURCES = main.c input.c source.c expand.c sha256.c tar.c pax.c tree.c remove.c output.c member.c merged.c pack.c lookup.c \
  crew.c mirror.c mirror_clock.c mirror_data.c mirror_entry.c mirror_source.c view.c view_scan.c view_serve.c \
  transfer_memory.c transfer_outline.c transfer_send.c transfer_receive.c

build/enxame-unpack: $(SOURCES) unpack.h pack.h source.h expand.h sha256.h mirror.h view.h transfer.h Makefile
	@mkdir -p build
	$(CC) $(FLAGS) -s -o $@.tmp $(SOURCES) $(LIBRARIES)
	mv $@.tmp $@

sanitized: build/enxame-unpack-sanitized
build/enxame-unpack-sanitized: $(SOURCES) unpack.h pack.h source.h expand.h sha256.h mirror.h view.h transfer.h Makefile
	@mkdir -p build
	$(CC) -O1 -g -Wall -Wextra -fsanitize=address,undefined -fno-sanitize-recover=all -o $@.tmp $(SOURCES) $(LIBRARIES)
	mv $@.tmp $@

clean:
	rm -rf build

.PHONY: sanitized clean
