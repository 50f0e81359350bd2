# Builds build/enxame-ports, which answers IPv6 clients of published ports, and build/enxame-probe for the node's self-test.
CC ?= cc
WARNINGS := -std=gnu11 -Wall -Wextra -Werror -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla
FLAGS := -O2 -D_GNU_SOURCE -D_FORTIFY_SOURCE=3 -fstack-protector-strong $(WARNINGS)
SOURCES := main.c links.c flows.c hold.c generation.c echo.c send.c

all: build/enxame-ports build/enxame-probe

# Linked under another name and renamed: one may be started while the next is built.
build/enxame-ports: $(SOURCES) ports.h Makefile
	@mkdir -p build
	$(CC) $(FLAGS) -static -s -o $@.new $(SOURCES)
	mv -f $@.new $@

build/enxame-probe: probe.c Makefile
	@mkdir -p build
	$(CC) $(FLAGS) -static -s -o $@.new probe.c
	mv -f $@.new $@

clean:
	rm -rf build

.PHONY: all clean
