package slot

import (
	"encoding/binary"
	"math/bits"
)

// maxHashInput is the size of one XXH3 block. Names are shorter, so xxh3 handles only one block.
const maxHashInput = 1024

// The constants of the XXH3 specification.
const (
	prime32a = 0x9e3779b1
	prime32b = 0x85ebca77
	prime32c = 0xc2b2ae3d
	prime64a = 0x9e3779b185ebca87
	prime64b = 0xc2b2ae3d27d4eb4f
	prime64c = 0x165667b19e3779f9
	prime64d = 0x85ebca77c2b2ae63
	prime64e = 0x27d4eb2f165667c5
)

var secret = []byte("" +
	"\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe\x7c\x01\x81\x2c\xf7\x21\xad\x1c" +
	"\xde\xd4\x6d\xe9\x83\x90\x97\xdb\x72\x40\xa4\xa4\xb7\xb3\x67\x1f" +
	"\xcb\x79\xe6\x4e\xcc\xc0\xe5\x78\x82\x5a\xd0\x7d\xcc\xff\x72\x21" +
	"\xb8\x08\x46\x74\xf7\x43\x24\x8e\xe0\x35\x90\xe6\x81\x3a\x26\x4c" +
	"\x3c\x28\x52\xbb\x91\xc3\x00\xcb\x88\xd0\x65\x8b\x1b\x53\x2e\xa3" +
	"\x71\x64\x48\x97\xa2\x0d\xf9\x4e\x38\x19\xef\x46\xa9\xde\xac\xd8" +
	"\xa8\xfa\x76\x3f\xe3\x9c\x34\x3f\xf9\xdc\xbb\xc7\xc7\x0b\x4f\x1d" +
	"\x8a\x51\xe0\x4b\xcd\xb4\x59\x31\xc8\x9f\x7e\xc9\xd9\x78\x73\x64" +
	"\xea\xc5\xac\x83\x34\xd3\xeb\xc3\xc5\x81\xa0\xff\xfa\x13\x63\xeb" +
	"\x17\x0d\xdd\x51\xb7\xf0\xda\x49\xd3\x16\x55\x26\x29\xd4\x68\x9e" +
	"\x2b\x16\xbe\x58\x7d\x47\xa1\xfc\x8f\xf8\xb8\xd1\x7a\xd0\x31\xce" +
	"\x45\xcb\x3a\x8f\x95\x16\x04\x28\xaf\xd7\xfb\xca\xbb\x4b\x40\x7e")

func u32(b []byte, at int) uint64 { return uint64(binary.LittleEndian.Uint32(b[at:])) }
func u64(b []byte, at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }

func fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

func mix16(data []byte, at, secretAt int) uint64 {
	return fold(u64(data, at)^u64(secret, secretAt), u64(data, at+8)^u64(secret, secretAt+8))
}

func avalanche(h uint64) uint64 {
	h = (h ^ h>>37) * 0x165667919e3779f9
	return h ^ h>>32
}

func avalanche64(h uint64) uint64 {
	h = (h ^ h>>33) * prime64b
	h = (h ^ h>>29) * prime64c
	return h ^ h>>32
}

// xxh3 returns the unseeded 64-bit XXH3 hash of at most maxHashInput bytes.
func xxh3(data []byte) uint64 {
	n := len(data)
	switch {
	case n == 0:
		return avalanche64(u64(secret, 56) ^ u64(secret, 64))
	case n <= 3:
		packed := uint64(data[n-1]) | uint64(n)<<8 | uint64(data[0])<<16 | uint64(data[n/2])<<24
		return avalanche64(packed ^ u32(secret, 0) ^ u32(secret, 4))
	case n <= 8:
		const multiplier = 0x9fb21c651e98df25
		h := (u32(data, 0)<<32 | u32(data, n-4)) ^ u64(secret, 8) ^ u64(secret, 16)
		h = (h ^ bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)) * multiplier
		h = (h ^ (h>>35 + uint64(n))) * multiplier
		return h ^ h>>28
	case n <= 16:
		low := u64(data, 0) ^ u64(secret, 24) ^ u64(secret, 32)
		high := u64(data, n-8) ^ u64(secret, 40) ^ u64(secret, 48)
		return avalanche(uint64(n) + bits.ReverseBytes64(low) + high + fold(low, high))
	case n <= 128:
		h := uint64(n) * prime64a
		for i := 0; i <= (n-1)/32; i++ {
			h += mix16(data, 16*i, 32*i) + mix16(data, n-16*(i+1), 32*i+16)
		}
		return avalanche(h)
	case n <= 240:
		h := uint64(n) * prime64a
		for i := 0; i < 8; i++ {
			h += mix16(data, 16*i, 16*i)
		}
		h = avalanche(h)
		for i := 8; i < n/16; i++ {
			h += mix16(data, 16*i, 16*(i-8)+3)
		}
		return avalanche(h + mix16(data, n-16, 119))
	}
	return hashBlock(data)
}

func hashBlock(data []byte) uint64 {
	lanes := [8]uint64{prime32c, prime64a, prime64b, prime64c, prime64d, prime32b, prime64e, prime32a}
	addStripe := func(at, secretAt int) {
		for i := range lanes {
			value := u64(data, at+8*i)
			keyed := value ^ u64(secret, secretAt+8*i)
			lanes[i^1] += value
			lanes[i] += (keyed & 0xffffffff) * (keyed >> 32)
		}
	}
	for stripe := 0; stripe < (len(data)-1)/64; stripe++ {
		addStripe(64*stripe, 8*stripe)
	}
	addStripe(len(data)-64, len(secret)-71)
	h := uint64(len(data)) * prime64a
	for i := 0; i < len(lanes); i += 2 {
		h += fold(lanes[i]^u64(secret, 11+8*i), lanes[i+1]^u64(secret, 19+8*i))
	}
	return avalanche(h)
}
