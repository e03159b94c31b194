// Prints a declaration for every exported name of the Go SDK, one per line.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"strings"
)

func text(kind types.Type) string { return types.TypeString(kind, (*types.Package).Name) }

func members(title string, kind types.Type) {
	if layout, ok := kind.Underlying().(*types.Struct); ok {
		for i := 0; i < layout.NumFields(); i++ {
			if field := layout.Field(i); field.Exported() {
				fmt.Printf("var _ %s = a[%s]().%s\n", text(field.Type()), title, field.Name())
			}
		}
	}
	fmt.Printf("var _ %s\n", title)
	if strings.HasPrefix(title, "api.") && strings.HasSuffix(title, "Request") {
		return
	}
	seen := map[string]bool{}
	for _, receiver := range []types.Type{kind, types.NewPointer(kind)} {
		methods := types.NewMethodSet(receiver)
		for i := 0; i < methods.Len(); i++ {
			if method := methods.At(i).Obj(); method.Exported() && !seen[method.Name()] {
				seen[method.Name()] = true
				star := map[bool]string{true: "*"}[receiver != kind]
				fmt.Printf("var _ %s = a[%s%s]().%s\n", text(method.Type()), star, title, method.Name())
			}
		}
	}
}

func main() {
	sources := importer.ForCompiler(token.NewFileSet(), "source", nil)
	for _, path := range []string{"", "/api", "/rukuntest"} {
		found, err := sources.Import("rukun.invalid/rukun" + path)
		if err != nil {
			panic(err)
		}
		for _, name := range found.Scope().Names() {
			object, title := found.Scope().Lookup(name), found.Name()+"."+name
			if _, isType := object.(*types.TypeName); isType && object.Exported() {
				members(title, object.Type())
			} else if title == "api.Ptr" {
				fmt.Println("var _ func(int64) *int64 = api.Ptr[int64]")
			} else if object.Exported() {
				fmt.Printf("var _ %s = %s\n", text(types.Default(object.Type())), title)
			}
		}
	}
}
