package rukuntest

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestResetEmptiesTheNode(t *testing.T) {
	for _, name := range []string{"RUKUN_ENDPOINTS", "RUKUN_CA", "RUKUN_TOKEN", "RUKUND_GROUPS"} {
		t.Setenv(name, "of another cluster")
	}
	ctx, node := context.Background(), Start(t)
	cache := node.Client(t).Cache("")
	for round := 0; round < 2; round++ {
		if round > 0 {
			if err := node.Reset(); err != nil {
				t.Fatal(err)
			}
		}
		if count, err := cache.Add(ctx, "count", 1); err != nil || count != 1 {
			t.Fatalf("round %d: got %d, %v", round, count, err)
		}
	}
	node.Close()
	if !isGone(node.RPC, node.directory) {
		t.Fatal("the node or its data is still there")
	}
}

func TestFailureToStartReportsTheLog(t *testing.T) {
	if _, err := NewNode("--no-such-flag"); err == nil || !strings.Contains(err.Error(), "no-such-flag") {
		t.Errorf("got %v", err)
	}
	t.Setenv("RUKUND", "")
	t.Setenv("PATH", t.TempDir())
	if _, err := NewNode(); err == nil || !strings.Contains(err.Error(), "set RUKUND") {
		t.Errorf("got %v", err)
	}
}

func TestNodeExitsWithAKilledTest(t *testing.T) {
	if os.Getenv("WAIT_TO_BE_KILLED") != "" {
		node := Start(t)
		fmt.Println(node.RPC, node.directory)
		time.Sleep(startTimeout)
		return
	}
	child := exec.Command(os.Args[0], "-test.run="+t.Name())
	child.Env = append(os.Environ(), "WAIT_TO_BE_KILLED=1")
	output, err := child.StdoutPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(output).ReadString('\n')
	address, directory, _ := strings.Cut(strings.TrimSpace(line), " ")
	_, statErr := os.Stat(directory)
	_ = child.Process.Kill()
	_ = child.Wait()
	if statErr != nil {
		t.Fatalf("the child wrote %q", line)
	}
	for deadline := time.Now().Add(startTimeout); !isGone(address, directory); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the node or its data is still there")
		}
	}
}

func isGone(address, directory string) bool {
	if connection, err := net.Dial("tcp", address); err == nil {
		connection.Close()
		return false
	}
	_, err := os.Stat(directory)
	return os.IsNotExist(err)
}
